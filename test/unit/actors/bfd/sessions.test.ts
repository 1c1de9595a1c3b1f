import test from "ava"
import {
  checkEcho,
  buildDemuxTable,
  type BfdPacketInfo,
  demultiplex,
  type DemuxEntry,
} from "../../../../actors/bfd/demultiplex.ts"
import { toBfdSessionKey, type DesiredBfdSession } from "../../../../actors/bfd/messages.ts"
import { selectHopMode } from "../../../../actors/bfd/hops.ts"
import { BfdReceiver } from "../../../../actors/bfd/receiver.ts"
import { maxBfdSessions, resolveBfdSession, listSourcePorts } from "../../../../actors/bfd/settings.ts"
import type { DatagramBindOptions, DatagramHandlers } from "../../../../common/host-network.ts"
import { ok } from "../../../../common/result.ts"
import type { BfdPacket } from "../../../../protocols/bfd/packet.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import type { Environment } from "../../../../supervision/environment.ts"
import { recordingLog } from "../../../support/supervision/harness.ts"

const target = (owner: string, more: Partial<DemuxEntry<string>> = {}): DemuxEntry<string> => ({
  owner,
  discriminator: 1,
  peer: "192.0.2.1",
  multihop: false,
  minimumTtl: 254,
  ...more,
})
const directory = buildDemuxTable([
  target("plain"),
  target("on eth1", { discriminator: 2, interface: "eth1" }),
  target("far", { discriminator: 3, multihop: true, local: "198.51.100.1", minimumTtl: 250 }),
  target("link-local", { discriminator: 4, peer: "fe80::1", interface: "eth0" }),
  target("in red", { discriminator: 5, vrf: "red" }),
])
const packet = (yourDiscriminator: number): BfdPacket => ({
  diagnostic: 0,
  state: "down",
  poll: false,
  final: false,
  controlPlaneIndependent: false,
  demand: false,
  detectMultiplier: 3,
  myDiscriminator: 77,
  yourDiscriminator,
  desiredMinTxUs: 1_000_000,
  requiredMinRxUs: 50_000,
  requiredMinEchoRxUs: 0,
})
const envelope = (more: Partial<BfdPacketInfo> = {}): BfdPacketInfo => ({
  from: "192.0.2.1",
  to: "192.0.2.2",
  ttl: 255,
  interface: "eth0",
  vrf: undefined,
  multihop: false,
  ...more,
})
const find = (discriminator: number, more: Partial<BfdPacketInfo> = {}): string => {
  const found = demultiplex(directory, packet(discriminator), envelope(more))
  return typeof found === "string" ? found : found.owner
}

const rows: readonly (readonly [what: string, discriminator: number, more: Partial<BfdPacketInfo>, owner: string])[] = [
  ["RFC 5880 §6.3: by our discriminator, wherever it comes from", 1, { from: "203.0.113.9" }, "plain"],
  ["Down with the discriminator of an earlier session, by its source", 9, {}, "plain"],
  ["Down with an unknown discriminator and source", 9, { from: "203.0.113.9" }, "no-session"],
  ["RFC 5881 §3: the first packet by its source", 0, {}, "plain"],
  ["by its source and the interface, where the session has one", 0, { interface: "eth1" }, "on eth1"],
  ["an unknown source", 0, { from: "203.0.113.9" }, "no-session"],
  ["through another interface than the session's", 2, { interface: "eth0" }, "no-session"],
  ["link-local, by the interface", 0, { from: "fe80::1" }, "link-local"],
  ["link-local of another interface", 0, { from: "fe80::1", interface: "eth1" }, "no-session"],
  ["RFC 5881 §5: one hop, forwarded", 1, { ttl: 254 }, "ttl"],
  ["RFC 5883 §4: several hops, by both addresses", 0, { multihop: true, to: "198.51.100.1", ttl: 250 }, "far"],
  ["multihop, to another local address", 0, { multihop: true, ttl: 255 }, "no-session"],
  ["several hops, below the minimum TTL", 3, { multihop: true, ttl: 249 }, "ttl"],
  ["a session of one hop, spoken to on the port of several", 1, { multihop: true, ttl: 255 }, "no-session"],
  ["a session of several hops, spoken to on the port of one", 3, {}, "no-session"],
  ["the same address in a VRF", 0, { vrf: "red" }, "in red"],
  ["a VRF's discriminator, received outside it", 5, {}, "no-session"],
  ["a discriminator of the default VRF, received in another", 1, { vrf: "red" }, "no-session"],
]
for (const [what, discriminator, more, owner] of rows) {
  test(`demultiplexing: ${what}`, (t) => t.is(find(discriminator, more), owner))
}

test("RFC 5880 §6.8.6: any other state with an unknown discriminator is discarded", (t) => {
  for (const state of ["admin-down", "init", "up"] as const)
    t.is(demultiplex(directory, { ...packet(9), state }, envelope()), "no-session")
})

test("RFC 5881 §4: source ports start at 49152 and are unique per session", (t) => {
  const seen = new Set<number>()
  for (let slot = 0; slot < maxBfdSessions; slot++) {
    for (const port of listSourcePorts(slot, slot * 7919)) {
      if (seen.has(port) || port < 49_152 || port > 65_535) t.fail(`${port}`)
      seen.add(port)
    }
  }
  t.is(seen.size, 65_536 - 49_152)
})

const one: DesiredBfdSession = { peer: "192.0.2.1", multihop: false, profile: {} }

test("an empty profile means FRR's defaults", (t) => {
  t.deepEqual(resolveBfdSession(one), {
    ok: true,
    value: {
      peer: "192.0.2.1",
      settings: {
        desiredMinTxUs: 300_000,
        requiredMinRxUs: 300_000,
        detectMultiplier: 3,
        passive: false,
        requiredMinEchoRxUs: 50_000,
      },
    },
  })
})

const invalidCases: readonly (readonly [desired: Partial<DesiredBfdSession>, error: RegExp])[] = [
  [{ peer: "router" }, /"router" is not an IP address/],
  [{ peer: "fe80::1" }, /link-local BFD peer fe80::1 needs an interface/],
  [{ local: "2001:db8::1" }, /local address "2001:db8::1" must be an IP address of the same family/],
  [{ profile: { transmitInterval: 9 } }, /transmitInterval must be between 10 and 60000, but is 9/],
  [{ profile: { detectMultiplier: 1 } }, /detectMultiplier must be between 2 and 255, but is 1/],
  [{ profile: { minimumTtl: 255 } }, /minimumTtl must be between 1 and 254, but is 255/],
]
for (const [desired, error] of invalidCases) {
  test(`invalid settings are rejected: ${JSON.stringify(desired)}`, (t) => {
    const plan = resolveBfdSession({ ...one, ...desired })
    t.false(plan.ok)
    t.regex(plan.ok ? "" : plan.error, error)
  })
}

test("Echo is disabled with a reason where it is not possible", (t) => {
  const profile = { echoMode: true, echoInterval: 20 }
  const without = (desired: Partial<DesiredBfdSession>): string | undefined => {
    const plan = resolveBfdSession({ ...one, ...desired, profile })
    return plan.ok ? (plan.value.withoutEcho ?? `every ${plan.value.settings.echoIntervalUs} µs`) : plan.error
  }
  t.is(without({}), "every 20000 µs")
  t.regex(without({ multihop: true }) ?? "", /multihop/)
  t.regex(without({ peer: "2001:db8::1" }) ?? "", /only for IPv4/)
})

test("one session has one key, however its addresses are written", (t) => {
  t.is(
    toBfdSessionKey({ peer: "2001:DB8:0::1", multihop: false }),
    toBfdSessionKey({ peer: "2001:db8::1", multihop: false }),
  )
  t.not(toBfdSessionKey({ peer: "192.0.2.1", multihop: false }), toBfdSessionKey({ peer: "192.0.2.1", multihop: true }))
  t.not(
    toBfdSessionKey({ peer: "192.0.2.1", multihop: false }),
    toBfdSessionKey({ peer: "192.0.2.1", multihop: false, vrf: "red" }),
  )
  const either = { peer: "192.0.2.1", multihopOffLink: true } as const
  t.is(
    toBfdSessionKey({ ...either, multihop: false }),
    toBfdSessionKey({ ...either, multihop: true }),
    "whatever it turns out to be",
  )
})

const links = [
  { name: "eth0", index: 2, addresses: [{ address: "192.0.2.2", prefixLength: 24, tentative: false }] },
  { name: "eth1", index: 3, addresses: [{ address: "2001:db8::2", prefixLength: 64, tentative: false }] },
  { name: "eth2", index: 4, masterIndex: 5, addresses: [{ address: "10.0.0.2", prefixLength: 24, tentative: false }] },
  { name: "red", index: 5, addresses: [] },
]
const hopRows: readonly (readonly [
  what: string,
  desired: Partial<DesiredBfdSession>,
  links: typeof links | undefined,
  multihop: boolean,
])[] = [
  ["a peer on a local link is single-hop", { multihopOffLink: true }, links, false],
  ["on no link: several", { multihopOffLink: true, peer: "198.51.100.1" }, links, true],
  ["IPv6, on a link", { multihopOffLink: true, peer: "2001:db8::9", multihop: true }, links, false],
  ["IPv6, on no link", { multihopOffLink: true, peer: "2001:db8:1::9" }, links, true],
  ["through an interface: one", { multihopOffLink: true, peer: "fe80::1", interface: "eth0" }, links, false],
  ["on a link of the peer's VRF", { multihopOffLink: true, peer: "10.0.0.1", vrf: "red" }, links, false],
  ["in a VRF, with the subnet only outside it", { multihopOffLink: true, vrf: "red" }, links, true],
  ["outside a VRF, with the subnet only inside it", { multihopOffLink: true, peer: "10.0.0.1" }, links, true],
  ["links not known: as it was", { multihopOffLink: true, peer: "198.51.100.1" }, undefined, false],
  ["an external off-link peer is as configured", { peer: "198.51.100.1" }, links, false],
  ["multihop is configured for an on-link peer", { multihop: true }, links, true],
]
for (const [what, desired, known, multihop] of hopRows)
  test(`single-hop or multihop: ${what}`, (t) => t.is(selectHopMode({ ...one, ...desired }, known).multihop, multihop))

test("a recreated VRF gets a new socket", (t) => {
  const environment = simulate(1).environment("a")
  const did: string[] = []
  const open: Environment["datagrams"]["open"] = ({ interface: device = "any" }) => {
    did.push(`open ${device}`)
    return {
      ok: true,
      value: { send: () => ({ ok: true, value: undefined }), close: () => void did.push(`close ${device}`) },
    }
  }
  const receiver = new BfdReceiver({ ...environment, datagrams: { open } }, recordingLog(), () => {})
  const needed = [
    { family: "ipv4", multihop: false },
    { family: "ipv4", multihop: false, vrf: "red" },
  ] as const
  const listen = (...interfaces: (readonly [number, string])[]): string[] => {
    receiver.interfaces = new Map(interfaces)
    receiver.listen(needed)
    return did.splice(0)
  }
  t.deepEqual(listen([1, "eth0"], [2, "red"]), ["open any", "open red"])
  t.deepEqual(listen([3, "eth0"], [2, "red"]), [])
  t.deepEqual(listen([3, "eth0"], [4, "red"]), ["close red", "open red"])
})

/** A receiver with shared ports and one session. Its sockets record what it does. */
function listenShared() {
  const sockets: { readonly at: DatagramBindOptions; readonly on: DatagramHandlers }[] = []
  const open: Environment["datagrams"]["open"] = (at, on) => {
    sockets.push({ at, on })
    return ok({ send: () => ok(undefined), close: () => {} })
  }
  const log = recordingLog()
  const environment = simulate(1).environment("node")
  const receiver = new BfdReceiver({ ...environment, datagrams: { open } }, log, () => {})
  const wildcard = { family: "ipv6", multihop: false } as const
  const listen = () => receiver.listen([wildcard, { ...wildcard, path: { peer: "2001:db8::1", local: "2001:db8::2" } }])
  receiver.wantsSharing = true
  listen()
  return { sockets, log, listen }
}

test("forged ICMP errors on a connected socket are not logged", (t) => {
  const { sockets, log } = listenShared()
  const connected = sockets.filter(({ at }) => at.peer !== undefined)
  t.is(connected.length, 1)
  for (const { on } of connected) on.error({ code: "ECONNREFUSED", message: "connection refused" })
  t.deepEqual(log.lines, [])
})

test("a shared port is bound again only after a stray packet, and only once for a flood of them", (t) => {
  const { sockets, listen } = listenShared()
  const listWildcards = () => sockets.filter(({ at }) => at.address === "::")
  listen()
  t.is(listWildcards().length, 1)

  const arrival = { to: "2001:db8::2", ttl: 255, interfaceIndex: 1 }
  for (let i = 0; i < 100; i++)
    listWildcards().at(-1)?.on.datagram(Uint8Array.of(i), { address: "2001:db8::9", port: 49_152 }, arrival)
  t.is(listWildcards().length, 2)
})

test("only Echo packets of a single-hop peer are returned", (t) => {
  t.is(checkEcho(directory, envelope()), undefined)
  t.is(checkEcho(directory, envelope({ ttl: 254 })), "ttl")
  t.is(checkEcho(directory, envelope({ from: "192.0.2.99" })), "no-session")
})
