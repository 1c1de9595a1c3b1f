// Tests BFD with BGP for unnumbered, internal off-link and VRF peers, for a profile change, and for a killed speaker whose
// router would otherwise keep its routes.
import test from "ava"
import type { BGPPeerSpec } from "../../../../config/objects.ts"
import { address, type Bird, type Frr, Network } from "../../../support/bfd/network.ts"
import { until } from "../../../support/until.ts"
import { birdRouter, frrRouter, vrfDevices } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import type { SessionStates, PeerCommand } from "./programs/bfd-speaker.ts"

const live = requires(birdRouter).serial
const liveFrr = requires(frrRouter).serial

const networks: Network[] = []
test.after.always(async () => {
  for (const each of networks) await each.down()
})

/** A detection time of half a second tolerates a busy machine. These tests check behavior, not speed. */
const profile = { transmitInterval: 50, receiveInterval: 50, detectMultiplier: 10 }
const linkLocal = { host: "fe80::ff:fe00:a", client: "fe80::ff:fe00:b" }
const prefix = "203.0.113.10/32"
const program = new URL("./programs/bfd-speaker.ts", import.meta.url)

function network(title: string): Network {
  const net = new Network(title, program)
  networks.push(net)
  return net
}

function configurePeer(net: Network, peer: Partial<BGPPeerSpec>, more: PeerCommand["profile"] = {}): void {
  const command: PeerCommand = { peer: { myASN: 64500, peerASN: 64501, ...peer }, profile: { ...profile, ...more } }
  net.speaker.send(command)
}

const seenBy = (net: Network): SessionStates | undefined => net.speaker.lines.at(-1) as SessionStates | undefined

async function sees(net: Network, what: string, so: (seen: SessionStates) => boolean): Promise<SessionStates> {
  const find = () => {
    const seen = seenBy(net)
    return seen !== undefined && so(seen) ? seen : undefined
  }
  return until(find, () => `${what}; ${JSON.stringify(seenBy(net))}`)
}

const isUp = ({ bgp, bfd }: SessionStates): boolean => bgp === "established" && bfd === "up"
/**
 * Returns BFD's peer and interval once both sessions are up with the profile's intervals. Before that, BFD uses one second
 * (RFC 5880 §6.8.3).
 */
const watchedBy = async (net: Network): Promise<string | undefined> =>
  (await sees(net, "both up", (seen) => isUp(seen) && seen.watches?.includes("1000 ms") === false)).watches
const lostByBfd = ({ bgp, lastError = "" }: SessionStates): boolean =>
  bgp !== "established" && /BFD lost the path to the peer/.test(lastError)
const hasRoute = (bird: Bird): boolean => bird.query("show", "route", prefix).includes(prefix)
const frrUp = (frr: Frr): Promise<unknown> => until(() => /Status: up/.test(frr.vtysh("show bfd peers")))

/** Kills the BFD session's actor and then the thread, and returns the state after the sessions have gone on for a while. */
async function crashBfd(net: Network, key: string): Promise<SessionStates | undefined> {
  for (const kill of [`/speaker/bfd/${key}`, "/speaker/bfd"]) {
    const before = seenBy(net)?.packets ?? 0
    net.speaker.send({ kill })
    await sees(net, `packets after the kill of ${kill}`, ({ packets }) => packets > before + 40)
  }
  return seenBy(net)
}

const interval = 'interface "eth0" { interval 50 ms; multiplier 10; };'
const external = (more: string, bfd = "on"): string => `protocol bgp speaker {
  local ${address.client} as 64501;
  neighbor ${address.host} as 64500;
  passive; bfd ${bfd}; hold time 90; error wait time 1, 2; connect delay time 1; ${more}
  ipv4 { import all; export none; };
}
`

live("unnumbered BIRD: BFD monitors the neighbor that BGP discovered, and takes BGP down", async (t) => {
  const net = network("bulink")
  configurePeer(net, { peerAddress: "", interface: "eth0" })
  await sees(net, "a session without a neighbor", ({ lastError = "" }) => lastError.includes("no Router Advertisement"))
  t.is(seenBy(net)?.bfd, undefined, "no neighbor to monitor yet")
  await net.bird(
    "client",
    interval,
    `protocol radv { interface "eth0" { min ra interval 3; max ra interval 4; }; }
protocol bgp speaker {
  local ${linkLocal.client} as 64501;
  neighbor ${linkLocal.host} as 64500;
  interface "eth0"; passive; bfd on; hold time 90; error wait time 1, 2;
  ipv6 { import all; export none; };
}
`,
  )
  t.is(await watchedBy(net), `${linkLocal.client} 50 ms`)
  net.link("down")
  await sees(net, "BGP down by BFD", lostByBfd)
  net.link("up")
  await sees(net, "both up again", isUp)
})

liveFrr("unnumbered FRR: each side monitors the other's link-local address, also through a crash of BFD", async (t) => {
  const net = network("fulink")
  const frr = await net.frr(
    "client",
    ["bfd", " profile p", "  transmit-interval 50", "  receive-interval 50", "  detect-multiplier 10", " exit", "exit"],
    [
      "router bgp 64501",
      ` bgp router-id ${address.client}`,
      " no bgp ebgp-requires-policy",
      " neighbor eth0 interface remote-as 64500",
      " neighbor eth0 passive",
      " neighbor eth0 bfd profile p",
      " address-family ipv6 unicast",
      "  neighbor eth0 activate",
      " exit-address-family",
    ],
  )
  configurePeer(net, { peerAddress: "", interface: "eth0" })
  t.is(await watchedBy(net), `${linkLocal.client} 50 ms`)
  const { sinceMs } = await sees(net, "the router at full rate", ({ packets }) => packets > 10)
  t.like(await crashBfd(net, `${linkLocal.client}%eth0`), { bgp: "established", sinceMs, bfd: "up", losses: 0 })
  t.truthy(await frrUp(frr))
  net.link("down")
  await sees(net, "BGP down by BFD", lostByBfd)
})

liveFrr("internal FRR: BFD selects single-hop on the link and multihop off it automatically", async (t) => {
  const bgp = (own: string): readonly string[] => [
    "router bgp 64500",
    ` bgp router-id ${own}`,
    ` neighbor ${address.host} remote-as 64500`,
    ` neighbor ${address.host} passive`,
    ` neighbor ${address.host} update-source ${own}`,
    ` neighbor ${address.host} bfd`,
  ]
  for (const where of ["client", "far"] as const) {
    const net = network(`fi${where}`)
    const frr = await net.frr(where, [], bgp(address[where]))
    configurePeer(net, { peerASN: 64500, peerAddress: address[where] }, { transmitInterval: 300, receiveInterval: 300 })
    t.is(await watchedBy(net), `${address[where]}${where === "far" ? " multihop" : ""} 300 ms`)
    t.truthy(await frrUp(frr))
    t.is(/multihop/.test(frr.vtysh("show bfd peers")), where === "far")
  }
})

live("internal BIRD off the link: multihop BFD takes BGP down when the path is cut", async (t) => {
  const net = network("bifar")
  const bird = await net.bird(
    "far",
    "multihop { interval 50 ms; multiplier 10; };",
    `protocol bgp speaker {
  local ${address.far} as 64500;
  neighbor ${address.host} as 64500;
  multihop; passive; bfd on; hold time 90; error wait time 1, 2;
  ipv4 { import all; export none; };
}
`,
  )
  // BIRD sends multihop packets with the system's default TTL.
  configurePeer(net, { peerASN: 64500, peerAddress: address.far }, { minimumTtl: 60 })
  t.is(await watchedBy(net), `${address.far} multihop 50 ms`)
  // BIRD may still be in Init when this side is Up.
  const sessions = (): string => bird.query("show", "bfd", "sessions")
  await until(() => /192\.0\.2\.2\s+---\s+Up/.test(sessions()), sessions)
  net.link("down")
  await sees(net, "BGP down by BFD", lostByBfd)
})

live("BFD opens separate sockets for a peer that is bound to a device, as for a VRF", async (t) => {
  // Any device can test the binding. Only a real VRF can show that its packets reach such a socket.
  const net = network("bvrf")
  await net.bird("client", interval, external(""))
  configurePeer(net, { peerAddress: address.client, vrf: "eth0" })
  t.is(await watchedBy(net), `${address.client} in eth0 50 ms`)
  net.link("down")
  await sees(net, "BGP down by BFD", lostByBfd)
})

requires(birdRouter, vrfDevices).serial("BGP and BFD come up and go down in a VRF", async (t) => {
  const net = network("vrf")
  const inside = (...command: readonly string[]) => net.wire.onHost("ip", ...command)
  await inside("link", "add", "red", "type", "vrf", "table", "100")
  await inside("link", "set", "red", "up")
  await inside("link", "set", "eth0", "master", "red")
  await net.bird("client", interval, external(""))
  configurePeer(net, { peerAddress: address.client, vrf: "red" })
  t.is(await watchedBy(net), `${address.client} in red 50 ms`)
  net.link("down")
  await sees(net, "BGP down by BFD", lostByBfd)
})

live("a changed BFD profile is negotiated without affecting the BGP session", async (t) => {
  const net = network("bprof")
  const bird = await net.bird("client", interval, external(""))
  configurePeer(net, { peerAddress: address.client })
  const before = await sees(net, "both up", isUp)
  configurePeer(
    net,
    { peerAddress: address.client },
    { transmitInterval: 200, receiveInterval: 120, detectMultiplier: 20 },
  )
  await sees(net, "agreed", ({ watches }) => watches === `${address.client} 200 ms`)
  t.true(await until(() => /\s0\.120\s+4\.000/.test(bird.query("show", "bfd", "sessions"))))
  const after = seenBy(net)
  t.deepEqual([after?.bgp, after?.sinceMs, after?.bfd, after?.losses], ["established", before.sinceMs, "up", 0])
})

live("a crash of the BFD actor or thread leaves the sessions with BIRD up", async (t) => {
  const net = network("bcrash")
  const bird = await net.bird("client", interval, external(""))
  configurePeer(net, { peerAddress: address.client })
  const { sinceMs } = await sees(net, "both up", (seen) => isUp(seen) && seen.packets > 10)
  t.like(await crashBfd(net, address.client), { bgp: "established", sinceMs, bfd: "up", losses: 0 })
  t.true(hasRoute(bird))
})

for (const [bfd, kept] of [
  ["on", false],
  ["graceful", true],
] as const) {
  const what = kept ? "keeps the routes for as long as it may" : "drops them when BFD's detection time is over"
  live(`graceful restart and BFD: the speaker is killed; BIRD with "bfd ${bfd}" ${what}`, async (t) => {
    const net = network(`bgr${bfd}`)
    const bird = await net.bird("client", interval, external("graceful restart aware;", bfd))
    configurePeer(net, { peerAddress: address.client, enableGracefulRestart: true })
    await sees(net, "both up", isUp)
    t.true(await until(() => hasRoute(bird)))
    process.kill(net.speaker.pid, "SIGKILL")
    const down = /192\.0\.2\.2\s+eth0\s+Down/
    t.true(await until(() => down.test(bird.query("show", "bfd", "sessions"))), "BFD has seen it")
    if (kept) t.true(hasRoute(bird))
    else t.true(await until(() => !hasRoute(bird)))
  })
}
