import test from "ava"
import { compileConfiguration } from "../../../../config/compile.ts"
import type { Pool, ConfigSnapshot } from "../../../../config/snapshot.ts"
import { decideService } from "../../../../decisions/announcement/service.ts"
import { bgp, endpoints, ip, l2, node, pool, service, snapshot, view } from "../../../support/announcer/objects.ts"
import { l2Named, nothing, poolNamed } from "../../../support/configuration.ts"
import { findServicePool } from "../../../../decisions/announcement/service-pool.ts"
import { usesProtocol } from "../../../../diagnosis/text.ts"

const names = ["alpha", "bravo", "charlie"]
const pair = ["192.0.2.10", "2001:db8::5"]
const twoPools = (four: Partial<Pool>, six: Partial<Pool>) =>
  snapshot(pool({ name: "four", ...four }, "192.0.2.0/24"), pool({ name: "six", ...six }, "2001:db8::/64"))

function decideOn(nodeName: string, configuration: ConfigSnapshot, addresses = pair) {
  const facts = service({ ingress: addresses.map((address) => ({ ip: address })) })
  const { decision } = decideService(facts, endpoints("alpha"), view({ nodeName, snapshot: configuration }))
  if (decision.kind !== "considered") throw new Error(decision.kind)
  return decision
}
const announcers = (configuration: ConfigSnapshot, addresses = pair) =>
  names.filter((name) => decideOn(name, configuration, addresses).layer2.decision.kind === "announce")

test("addresses from two pools each follow the BGPAdvertisements of their own pool", (t) => {
  const pools = twoPools({ bgpAdvertisements: [bgp({ localPref: 4 })] }, { bgpAdvertisements: [bgp({ localPref: 6 })] })
  const { decision } = decideOn("alpha", pools).bgp
  const routes = decision.kind === "announce" ? decision.routes : []
  t.deepEqual(
    routes.map(({ prefix, localPref }) => `${prefix} ${localPref}`),
    ["192.0.2.10/32 4", "2001:db8::5/128 6"],
  )
})

test("addresses from two layer 2 pools are announced by a node that both pools allow", (t) => {
  for (const name of names)
    t.deepEqual(
      announcers(twoPools({ l2Advertisements: [l2()] }, { l2Advertisements: [l2({ name, nodes: new Set([name]) })] })),
      [name],
    )
})

test("a node's address is announced by that node only", (t) => {
  for (const owner of names) {
    const nodes = names.map((name) => node(name, { internalIPs: name === owner ? [ip("192.0.2.10")] : [] }))
    const pools = [poolNamed("p", { addresses: ["192.0.2.0/24"] })]
    const compiled = compileConfiguration({ ...nothing, nodes, pools, l2Advertisements: [l2Named("all", {})] })
    t.deepEqual(compiled.ok && announcers(compiled.value, ["192.0.2.10"]), [owner])
  }
})

test("while its pool is renumbered, a Service stays announced, whichever of the two changes first", (t) => {
  const decide = (annotations: Record<string, string>, own: string) => {
    const pools = [{ ...poolNamed("p", { addresses: ["192.0.2.0/24", "2001:db8:b::/120"] }), annotations }]
    const compiled = compileConfiguration({ ...nothing, pools })
    if (!compiled.ok) throw new Error("invalid pool")
    const ingress = pair.map((address) => ({ ip: address }))
    const facts = service({ ingress, annotations: { "metallb.io/ip-allocated-from-pool": own } })
    return decideService(facts, endpoints("alpha"), view({ snapshot: compiled.value })).decision.kind
  }
  const keeps = { "troupe.dev/keep-host-bits": "ipv6=64" }
  t.deepEqual([decide(keeps, "p"), decide(keeps, "deleted"), decide({}, "p")], ["considered", "stopped", "stopped"])
})

test("diagnose checks each address from two pools with the protocol of its pool", (t) => {
  const combined = findServicePool(
    pair.map(ip),
    twoPools({ l2Advertisements: [l2()] }, { bgpAdvertisements: [bgp()] }),
    service(),
  )
  const checked = (protocol: "layer2" | "bgp") =>
    pair.filter((one) => combined && usesProtocol({ pool: combined }, one, protocol))
  t.deepEqual([checked("layer2"), checked("bgp")], [["192.0.2.10"], ["2001:db8::5"]])
})

test("layer 2 answers for exactly those addresses whose pools advertise the Service by it", (t) => {
  const four = { l2Advertisements: [l2()] }
  const six = (over = {}) => ({ l2Advertisements: [l2({ name: "six", ...over })] })
  t.is(decideOn("alpha", twoPools(four, six())).layer2Ips, undefined, "both")
  const forOthers = six({ serviceSelectors: [{ matchLabels: { app: "db" } }] })
  t.deepEqual(decideOn("alpha", twoPools(four, forOthers)).layer2Ips, [ip("192.0.2.10")])
})
