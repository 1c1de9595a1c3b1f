import test from "ava"
import type { BgpCommand, RoutesReport } from "../../../../actors/session/messages.ts"
import { borrowRouterId, followDirectRoute, readLocalLink } from "../../../../actors/session/local-link.ts"
import { selectNextHops } from "../../../../actors/session/next-hops.ts"
import type { InterfaceAddress, RouteLookupResult } from "../../../../common/host-network.ts"
import { ok } from "../../../../common/result.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { createActorRef } from "../../../../supervision/system.ts"
import type { Environment, TcpConnection } from "../../../../supervision/environment.ts"
import { startRouter } from "../../../support/session/simulated-router.ts"
import { startSpeaker } from "../../../support/session/system.ts"

const both = ["ipv4", "ipv6"] as const
interface Input {
  readonly local: string
  readonly peer: string
  readonly addresses: readonly string[]
  readonly agreed?: readonly ("ipv4" | "ipv6")[]
  readonly wanted?: readonly ("ipv4" | "ipv6")[]
  readonly extendedNextHop?: boolean
}

/** Reads texts such as `2001:db8::1/64 deprecated`. Without a length, the address is in a /24 or /64. */
const toAddresses = (texts: readonly string[], index = 2): readonly InterfaceAddress[] =>
  texts.map((text) => {
    const [cidr = "", flag] = text.split(" ")
    const [address = "", length = address.includes(":") ? 64 : 24] = cidr.split("/")
    const entry = { index, address, prefixLength: Number(length), tentative: flag === "tentative" }
    return flag === "deprecated" ? { ...entry, deprecated: true } : entry
  })

function withAddresses(environment: Environment, list: () => readonly InterfaceAddress[]): Environment {
  const listAddresses = (only?: number) => ok(list().filter(({ index }) => index === (only ?? index)))
  const interfaceIndex = (device: string) => Number(device.replace("eth", ""))
  return { ...environment, network: { ...environment.network, listAddresses, interfaceIndex } }
}

function readLink(local: string, peer: string, all: readonly InterfaceAddress[], zone?: string) {
  const environment = withAddresses(simulate(1).environment("node"), () => all)
  const tcp = { local: { address: local, port: 1 }, remote: { address: peer, port: 179 }, zone }
  return readLocalLink(environment, tcp as TcpConnection)
}

const hops = ({ local, peer, addresses, agreed = both, wanted = both, extendedNextHop = false }: Input) =>
  selectNextHops({
    local: local as Ip,
    link: readLink(local, peer, toAddresses(addresses)),
    families: wanted,
    negotiated: { families: agreed, extendedNextHop },
  })
const reachable = (nextHop: string, linkLocal?: string) =>
  ({ kind: "reachable", nextHop, ...(linkLocal === undefined ? {} : { linkLocal }) }) as const

const all = ["192.0.2.1", "2001:db8::1", "fe80::1"]

test("each family uses the interface's own address as next hop, regardless of the session's family", (t) => {
  t.deepEqual(hops({ local: "192.0.2.1", peer: "192.0.2.2", addresses: all }), {
    ipv4: reachable("192.0.2.1"),
    ipv6: reachable("2001:db8::1", "fe80::1"),
  })
  t.deepEqual(hops({ local: "2001:db8::1", peer: "2001:db8::2", addresses: all }), {
    ipv4: reachable("192.0.2.1"),
    ipv6: reachable("2001:db8::1", "fe80::1"),
  })
})

test("RFC 2545 §3: the link-local next hop is sent only to a peer on the link", (t) => {
  t.deepEqual(hops({ local: "2001:db8::1", peer: "2001:db8:1::2", addresses: all }).ipv6, reachable("2001:db8::1"))
  t.deepEqual(hops({ local: "fe80::1", peer: "fe80::2", addresses: all }).ipv6, reachable("2001:db8::1", "fe80::1"))
  t.deepEqual(hops({ local: "fe80::1", peer: "fe80::2", addresses: ["fe80::1"] }).ipv6, reachable("fe80::1", "fe80::1"))
})

test("the interface's subnets decide whether the peer is on the link", (t) => {
  const ipv6 = (peer: string, length: number) =>
    hops({ local: "2001:db8::1", peer, addresses: [`2001:db8::1/${length}`, "fe80::1"] }).ipv6
  t.deepEqual(ipv6("2001:db8::2", 128), reachable("2001:db8::1"))
  t.deepEqual(ipv6("2001:db8::2", 127), reachable("2001:db8::1"))
  t.deepEqual(ipv6("2001:db8:0:1::2", 48), reachable("2001:db8::1", "fe80::1"))
  t.deepEqual(hops({ local: "192.0.2.1", peer: "203.0.113.1", addresses: all }).ipv6, reachable("2001:db8::1"))
})

test("a peer in 169.254.0.0/16 can be behind a gateway, as at some hosting providers", (t) => {
  const ipv6 = (local: string) =>
    hops({ local, peer: "169.254.255.1", addresses: [local, "2001:db8::1", "fe80::1"] }).ipv6
  t.deepEqual(ipv6("192.0.2.1"), reachable("2001:db8::1"))
  t.deepEqual(ipv6("169.254.0.2"), reachable("2001:db8::1"))
  t.deepEqual(ipv6("169.254.255.2"), reachable("2001:db8::1", "fe80::1"))
})

test("an address in 169.254.0.0/16 is the next hop of IPv4 routes if there is no other", (t) => {
  const ipv4 = (addresses: readonly string[], extendedNextHop = false) =>
    hops({ local: "2001:db8::1", peer: "2001:db8::2", addresses: ["169.254.0.2", ...addresses], extendedNextHop }).ipv4
  t.deepEqual(ipv4(["2001:db8::1"]), reachable("169.254.0.2"))
  t.deepEqual(ipv4(["2001:db8::1"], true), reachable("2001:db8::1"))
  t.deepEqual(ipv4(all), reachable("192.0.2.1"))
})

test("without a global address, a peer on the link gets the link-local one", (t) => {
  const addresses = ["192.0.2.1", "fe80::1"]
  t.deepEqual(hops({ local: "192.0.2.1", peer: "192.0.2.2", addresses }).ipv6, reachable("fe80::1", "fe80::1"))
})

test("a tentative address is no next hop, and a deprecated one only if there is no other", (t) => {
  const ipv6 = (...addresses: string[]) =>
    hops({ local: "192.0.2.1", peer: "192.0.2.2", addresses: ["192.0.2.1", "fe80::1", ...addresses] }).ipv6
  t.deepEqual(
    ipv6("2001:db8::7 tentative", "2001:db8::8 deprecated", "2001:db8::9"),
    reachable("2001:db8::9", "fe80::1"),
  )
  t.deepEqual(ipv6("2001:db8::7 tentative", "2001:db8::8 deprecated"), reachable("2001:db8::8", "fe80::1"))
})

test("of several interfaces with the local address, the zone or the peer's subnet selects one", (t) => {
  const addresses = [
    ...toAddresses(["192.0.2.1/32"], 1),
    ...toAddresses(["192.0.2.1", "fe80::1"], 2),
    ...toAddresses(["fe80::1"], 3),
  ]
  t.is(readLink("fe80::1", "fe80::2", addresses, "eth3")?.index, 3)
  t.is(readLink("192.0.2.1", "192.0.2.2", addresses)?.index, 2)
  t.is(readLink("192.0.2.9", "192.0.2.2", addresses), undefined)
})

test("the router ID stands in for a missing IPv4 address only if the host has it", (t) => {
  const environment = withAddresses(simulate(1).environment("node"), () => toAddresses(["192.0.2.7/32"], 1))
  const link = { index: 2, addresses: [], hasPeer: true }
  t.deepEqual(borrowRouterId(environment, link, "192.0.2.7").addresses, ["192.0.2.7"])
  t.deepEqual(borrowRouterId(environment, link, "192.0.2.8").addresses, [])
})

test("a route puts the peer on the link only without a gateway, and only if there is no global address", (t) => {
  function hasPeer(route: RouteLookupResult, address: string): boolean {
    const environment = { routing: { reach: () => ok(route) } } as unknown as Environment
    return followDirectRoute(environment, { index: 2, addresses: [address as Ip], hasPeer: false }, "192.0.2.2").hasPeer
  }
  t.true(hasPeer({ interfaceIndex: 2 }, "fe80::1"))
  t.false(hasPeer({ interfaceIndex: 2 }, "2001:db8::1"))
  t.false(hasPeer({ interfaceIndex: 3 }, "fe80::1"))
  t.false(hasPeer({ interfaceIndex: 2, gateway: "192.0.2.9" }, "fe80::1"))
})

test("RFC 8950: IPv4 routes get an IPv6 next hop without an IPv4 address or on a link-local session, if the peer supports it", (t) => {
  const alone = ["2001:db8::1", "fe80::1"]
  const extended = { peer: "2001:db8::2", local: "2001:db8::1", extendedNextHop: true }
  t.deepEqual(hops({ ...extended, addresses: alone }).ipv4, reachable("2001:db8::1", "fe80::1"))
  t.deepEqual(hops({ ...extended, addresses: all }).ipv4, reachable("192.0.2.1"))
  t.deepEqual(
    hops({ local: "fe80::1", peer: "fe80::2", addresses: all, extendedNextHop: true }).ipv4,
    reachable("2001:db8::1", "fe80::1"),
  )
  t.like(hops({ ...extended, addresses: alone, extendedNextHop: false }).ipv4, { kind: "unreachable" })
})

test("a peer that is not on the link gets no loopback or link-local address as the next hop", (t) => {
  t.like(hops({ local: "192.0.2.1", peer: "203.0.113.1", addresses: ["192.0.2.1", "::1", "fe80::9"] }).ipv6, {
    kind: "unreachable",
    reason: "the interface has no global IPv6 address to use as the next hop",
  })
})

test("an unconfigured family is skipped silently, and one that the peer lacks gives a reason", (t) => {
  t.deepEqual(hops({ local: "192.0.2.1", peer: "192.0.2.2", addresses: all, wanted: ["ipv4"] }).ipv6, {
    kind: "family-disabled",
  })
  t.deepEqual(hops({ local: "192.0.2.1", peer: "192.0.2.2", addresses: all, agreed: ["ipv4"] }).ipv6, {
    kind: "unreachable",
    reason: "the peer does not support IPv6 unicast",
  })
})

test("routes are sent with an IPv6 address that is added or replaced later", async (t) => {
  const sim = simulate(1)
  const identity = { asn: 64513, peerAsn: 64512, identifier: "10.1.0.1" as Ip, holdSeconds: 90 }
  const router = await startRouter(sim.environment("router", { addresses: ["10.1.0.1"] }), "10.1.0.1", identity)
  let interfaceAddresses = ["10.1.0.9"]
  const plain = sim.environment("node", { addresses: ["10.1.0.9"] })
  const speaker = startSpeaker({ environment: withAddresses(plain, () => toAddresses(interfaceAddresses)), config: {} })
  const settings = { myASN: 64512, peerASN: 64513, address: "10.1.0.1", port: 179, holdSeconds: 90 }
  const prefixes = ["10.0.0.1/32", "2001:db8:1::1/128"]
  const routes = [{ localPref: 0, communities: [], prefixes }]
  speaker.want({ name: "a", session: { ...settings, families: ["ipv4", "ipv6"] }, routes })
  await sim.runUntil(() => router.routes().length === 1, { withinMs: 1_000 })

  interfaceAddresses = [...interfaceAddresses, "2001:db8::9"]
  await sim.runUntil(() => router.routes().join() === prefixes.join(), { withinMs: 6_000 })

  const nextHop = async () => {
    const response = speaker.system.ask<BgpCommand, RoutesReport>(
      createActorRef("/speaker/bgp"),
      (replyTo) => ({ kind: "routes", name: "a", replyTo }),
      1_000,
    )
    const answer = await sim.settle(response, { withinMs: 1_000 })
    return answer.ok ? answer.value.nextHops.ipv6 : answer
  }
  interfaceAddresses = ["10.1.0.9", "2001:db8::8", "2001:db8::9"]
  await sim.runFor(6_000)
  t.is(await nextHop(), "2001:db8::9", "one more address is no reason")
  const updatesSent = speaker.session("a")?.updatesSent ?? 0
  interfaceAddresses = ["10.1.0.9", "2001:db8::8"]
  await sim.runFor(12_000)
  t.is(await nextHop(), "2001:db8::8")
  t.is(speaker.session("a")?.updatesSent, updatesSent + 1, "sent once")
  interfaceAddresses = ["10.1.0.9"]
  await sim.runFor(12_000)
  t.deepEqual(router.routes(), prefixes, "nothing is withdrawn while there is no other")

  for (const [addresses, expected] of [
    [["fe80::9"], "fe80::9"],
    [["2001:db8::7", "fe80::9"], "2001:db8::7"],
    [["2001:db8::7 deprecated", "2001:db8:1::7", "fe80::9"], "2001:db8:1::7"],
  ] as const) {
    interfaceAddresses = ["10.1.0.9", ...addresses]
    await sim.runFor(6_000)
    t.is(await nextHop(), expected)
  }
  t.is(speaker.session("a")?.downs, 0)
  await sim.settle(speaker.system.stop(), { withinMs: 60_000 })
})
