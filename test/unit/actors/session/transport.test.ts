import test from "ava"
import type { BgpPeerSettings } from "../../../../actors/session/messages.ts"
import { defaultConnectBackoff, resolveBgpSession } from "../../../../actors/session/settings.ts"
import type { SocketApi } from "../../../../supervision/environment.ts"

const able = { supportsTcpMd5: true, supportsTcpRouting: true } as SocketApi
const unable = {} as SocketApi
const settings: BgpPeerSettings = { myASN: 64512, peerASN: 64513, address: "192.0.2.1", port: 179, holdSeconds: 90 }

const plan = (more: Partial<BgpPeerSettings>, network = able) =>
  resolveBgpSession({ ...settings, ...more }, defaultConnectBackoff, network)
const target = { address: "192.0.2.1", port: 179, timeoutMs: 10_000, ttl: 255, userTimeoutMs: 480_000 }
const session = { myASN: 64512, peerASN: 64513, holdSeconds: 90, retry: defaultConnectBackoff }

for (const [more, want] of [
  [{}, {}],
  [{ sourceAddress: "192.0.2.2" }, { sourceAddress: "192.0.2.2" }],
  [{ password: "x" }, { md5Password: "x" }],
  [{ vrf: "red" }, { device: "red" }],
  [{ vrf: "red", interface: "eth0" }, { device: "eth0" }],
  // RFC 5082 §3, counted as in FRR and BIRD: one hop is a neighbor on the link.
  [{ ttlSecurityHops: 1 }, { minimumTtl: 255 }],
  [{ ttlSecurityHops: 3 }, { minimumTtl: 253 }],
  [
    { address: "2001:db8::1", port: 1790 },
    { address: "2001:db8::1", port: 1790 },
  ],
  [
    { address: "fe80::1", interface: "eth0" },
    { address: "fe80::1", device: "eth0" },
  ],
  [
    { address: "eth0", interface: "eth0" },
    { address: "eth0", device: "eth0", unnumbered: true },
  ],
  [
    { address: "eth0", interface: "eth0", sourceAddress: "192.0.2.1" },
    { address: "eth0", device: "eth0", unnumbered: true, sourceAddress: "192.0.2.1" },
  ],
] as const satisfies readonly (readonly [Partial<BgpPeerSettings>, object])[])
  test(`connection target: ${JSON.stringify(more)}`, (t) => {
    const made = plan(more)
    t.deepEqual(made.ok ? made.value.target : made.error, { ...target, ...want })
  })

for (const [more, want] of [
  [{ keepaliveSeconds: 5 }, { keepaliveSeconds: 5 }],
  [{ connectSeconds: 7 }, { retry: { firstMs: 7_000, maxMs: 7_000 } }],
  [{ peerASN: "internal" }, { peerASN: "internal" }],
  [{ routerId: "10.0.0.1" }, { routerId: "10.0.0.1" }],
] as const satisfies readonly (readonly [Partial<BgpPeerSettings>, object])[])
  test(`transport options: ${JSON.stringify(more)}`, (t) => {
    const made = plan(more)
    t.deepEqual(made.ok ? made.value.session : made.error, { ...session, ...want } as unknown)
  })

for (const [more, network, text] of [
  [{ address: "router.example" }, able, 'peer address "router.example" is not an IP address'],
  [{ address: "fe80::1" }, able, "link-local peer address fe80::1 needs an interface"],
  [
    { sourceAddress: "2001:db8::2" },
    able,
    'source address "2001:db8::2" must be in the same address family as peer 192.0.2.1',
  ],
  [{ routerId: "2001:db8::1" }, able, 'router ID "2001:db8::1" is not an IPv4 address'],
  [
    { password: "hunter2" },
    unable,
    "a TCP MD5 password (RFC 2385) is configured, but TCP MD5 signatures are not supported on this host",
  ],
  [{ password: "hunter2".repeat(12) }, able, "the password exceeds Linux's limit of 80 octets for TCP MD5"],
  [{ ttlSecurityHops: 0 }, able, "TTL security needs 1 to 254 hops, got 0"],
  [{ ttlSecurityHops: 255 }, able, "TTL security needs 1 to 254 hops, got 255"],
  [
    { vrf: "red" },
    unable,
    "this host lacks the TCP socket options needed for the peer's interface, VRF or TTL security",
  ],
  [{ passive: true }, able, "a passive BGP session requires a port to listen on"],
  [
    { address: "eth0", interface: "eth0", listenPort: 179 },
    able,
    "an unnumbered peer cannot use a listen port, because inbound connections are matched by address",
  ],
] as const satisfies readonly (readonly [Partial<BgpPeerSettings>, SocketApi, string])[])
  test(`invalid settings are rejected: ${JSON.stringify(more).replaceAll("hunter2", "*")}`, (t) => {
    const made = plan(more, network)
    t.is(made.ok ? undefined : made.error, text)
  })
