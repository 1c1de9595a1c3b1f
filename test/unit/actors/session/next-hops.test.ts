import test from "ava"
import type { BgpCommand, RoutesReport } from "../../../../actors/session/messages.ts"
import { selectNextHops } from "../../../../actors/session/next-hops.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { createActorRef } from "../../../../supervision/system.ts"
import type { Environment } from "../../../../supervision/environment.ts"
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
const hops = ({ local, peer, addresses, agreed = both, wanted = both, extendedNextHop = false }: Input) =>
  selectNextHops({
    local: local as Ip,
    peer,
    interfaceAddresses: addresses,
    families: wanted,
    negotiated: { families: agreed, extendedNextHop },
  })
const reachable = (nextHop: string, linkLocal?: string) =>
  ({ kind: "reachable", nextHop, ...(linkLocal === undefined ? {} : { linkLocal }) }) as const

const all = ["192.0.2.1", "2001:db8::1", "fe80::1"]

test("each family uses the interface's own address as next hop, regardless of the session's family", (t) => {
  t.deepEqual(hops({ local: "192.0.2.1", peer: "192.0.2.2", addresses: all }), {
    ipv4: reachable("192.0.2.1"),
    ipv6: reachable("2001:db8::1"),
  })
  t.deepEqual(hops({ local: "2001:db8::1", peer: "2001:db8::2", addresses: all }), {
    ipv4: reachable("192.0.2.1"),
    ipv6: reachable("2001:db8::1", "fe80::1"),
  })
})

test("RFC 2545 §3: the link-local next hop is sent only to a peer on the link", (t) => {
  t.deepEqual(hops({ local: "2001:db8::1", peer: "2001:db8:1::2", addresses: all }).ipv6, reachable("2001:db8::1"))
  t.deepEqual(
    hops({ local: "fe80::1", peer: "fe80::2%eth0", addresses: all }).ipv6,
    reachable("2001:db8::1", "fe80::1"),
  )
  t.deepEqual(hops({ local: "fe80::1", peer: "eth0", addresses: ["fe80::1"] }).ipv6, reachable("fe80::1", "fe80::1"))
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

test("loopback and link-local addresses are not used as a global next hop", (t) => {
  t.like(hops({ local: "127.0.0.1", peer: "127.0.0.1", addresses: ["127.0.0.1", "::1", "fe80::9"] }).ipv6, {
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
  const environment = sim.environment("node", { addresses: ["10.1.0.9"] })
  let interfaceAddresses = ["10.1.0.9", "fe80::9"]
  const connectTcp: Environment["network"]["connectTcp"] = (to, on) => {
    const tcp = environment.network.connectTcp(to, on)
    return {
      get local() {
        return tcp.local
      },
      get interfaceAddresses() {
        return interfaceAddresses
      },
      remote: tcp.remote,
      send: (bytes) => tcp.send(bytes),
      end: () => tcp.end(),
      destroy: () => tcp.destroy(),
    }
  }

  const speaker = startSpeaker({
    environment: { ...environment, network: { ...environment.network, connectTcp } },
    config: {},
  })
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
  t.is(speaker.session("a")?.downs, 0)
  await sim.settle(speaker.system.stop(), { withinMs: 60_000 })
})
