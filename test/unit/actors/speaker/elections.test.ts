// Three speakers with the same facts must agree on the leader, the standbys and the BGP advertisers.
import test from "ava"
import { noPassGroup } from "../../../../cluster/node-meta.ts"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import { isLastResortRoute } from "../../../../decisions/announcement/route.ts"
import { ip, node } from "../../../support/announcer/objects.ts"
import { bgpNamed, l2Named, poolNamed } from "../../../support/configuration.ts"
import type { MemoryClusterApi } from "../../../support/memory-cluster-api.ts"
import { member, put, type Speaker, speaker } from "../../../support/speaker/harness.ts"
import {
  dualStack,
  endpointsOn,
  families,
  fastFailover,
  nodeNames,
  troupeMember,
} from "../../../support/speaker/large-cluster.ts"
import { tablesAfter } from "../../../support/speaker/tables.ts"

const names = nodeNames(3)
const local = { externalTrafficPolicy: "Local", annotations: { "metallb.io/allow-shared-ip": "key" } }
const hashOrder = (address: string) => rankCandidates(names, ip(address), () => 0).map((ranked) => ranked.node)

/** `getGroup` returns a node's `NodeMeta.passGroup`. Without it, connection draining is off. */
async function ring(
  kind: "troupe" | "mixed",
  before: (cluster: MemoryClusterApi) => void,
  getGroup?: (node: string) => number,
) {
  const further = { troupe: [], mixed: [member("metallb")] }[kind]
  const members = names.map((name) => troupeMember(name, "alive", { passGroup: getGroup?.(name) ?? noPassGroup }))
  const speakers = new Map<string, Speaker>()
  for (const nodeName of names) {
    const harness = await speaker({
      nodeName,
      livenessConfig: fastFailover,
      hasDraining: getGroup !== undefined,
      before: (cluster) => cluster.configure(dualStack),
    })
    await harness.change(before)
    await harness.members(...members, ...further)
    if (getGroup) await harness.drainingSettled(getGroup(nodeName))
    speakers.set(nodeName, harness)
  }
  const where = (holds: (speaker: Speaker) => boolean | undefined) =>
    [...speakers].flatMap(([name, speaker]) => (holds(speaker) ? [name] : []))
  return {
    speakers,
    answering: (address: string) => where((speaker) => speaker.addresses()?.includes(address)),
    advertising: () => where((speaker) => speaker.peers()?.some(({ routes }) => routes.length > 0)),
    /** The nodes whose routes do not have the lowest preference. */
    preferred: () => where((speaker) => speaker.peers()?.some(({ routes }) => !routes.every(isLastResortRoute))),
    async change(how: (cluster: MemoryClusterApi) => void, thenMs = 0) {
      for (const speaker of speakers.values()) {
        await speaker.change(how)
        await speaker.pass(thenMs)
      }
    },
  }
}

const draining = () => 1

for (const [family, addressOf] of Object.entries(families)) {
  const address = addressOf(0)
  const [first = "", second = "", third = ""] = hashOrder(address)
  const disjoint = (cluster: MemoryClusterApi) => {
    cluster.putEndpoints(endpointsOn("a", [first]))
    cluster.putEndpoints(endpointsOn("b", [second]))
    for (const name of ["a", "b"]) put(cluster, name, address, local)
  }
  const terminating = (cluster: MemoryClusterApi) => {
    cluster.putEndpoints(endpointsOn("a", [second], [first]))
    put(cluster, "a", address, local)
  }

  test(`${family}: one node answers for a shared address, if possible one that serves all its Services`, async (t) => {
    const speaker = await ring("troupe", disjoint)
    t.deepEqual(speaker.answering(address), [first])
    const status = await speaker.speakers.get(second)?.status({ service: "default/b" })
    t.regex(
      status?.services[0]?.layer2.reasons.join() ?? "",
      new RegExp(`${first} announces the shared address for default/a`),
    )
    await speaker.change((cluster) => {
      cluster.putEndpoints(endpointsOn("a", [first, third]))
      cluster.putEndpoints(endpointsOn("b", [second, third]))
    }, 3000)
    t.deepEqual(speaker.answering(address), [third])
    await speaker.change((cluster) => put(cluster, "a", address, { externalTrafficPolicy: "Cluster" }))
    t.deepEqual(speaker.answering(address), [second])
    await speaker.change((cluster) => cluster.deleteService("default/b"))
    t.deepEqual(speaker.answering(address), [first])
  })

  test(`${family}: terminating endpoints count only if no node can announce a ready one`, async (t) => {
    const speaker = await ring("troupe", terminating, draining)
    t.deepEqual([speaker.answering(address), speaker.preferred()], [[second], [second]])
    await speaker.change((cluster) => cluster.putNode(node(second, { networkUnavailable: true })))
    t.deepEqual([speaker.answering(address), speaker.advertising()], [[first], [first]])
  })

  for (const [how, getGroup] of Object.entries({ without: undefined, with: draining }))
    test(`${family}: ${how} connection draining, both nodes of a rolling update have a route until the old Pod is gone`, async (t) => {
      const before = (cluster: MemoryClusterApi) => {
        cluster.putEndpoints(endpointsOn("a", [first]))
        put(cluster, "a", address, local)
      }
      const speaker = await ring("troupe", before, getGroup)
      const both = [first, second].sort()
      await speaker.change((cluster) => cluster.putEndpoints(endpointsOn("a", [first, second])), 100)
      t.deepEqual([speaker.advertising(), speaker.preferred()], [both, [first]], "the old Pod may exit at once")
      await speaker.change(terminating, 1000)
      t.deepEqual([speaker.advertising(), speaker.preferred()], [both, getGroup ? [second] : both])
      await speaker.change((cluster) => cluster.putEndpoints(endpointsOn("a", [second])), 100)
      t.deepEqual([speaker.advertising(), speaker.preferred()], [[second], [second]])
    })

  test(`${family}: with connection draining, the address leaves a terminating Pod at once, whose port may be closed`, async (t) => {
    const before = (cluster: MemoryClusterApi) => {
      cluster.putEndpoints(endpointsOn("a", [first]))
      put(cluster, "a", address, local)
    }
    const speaker = await ring("troupe", before, draining)
    await speaker.change((cluster) => cluster.putEndpoints(endpointsOn("a", [first, second])), 100)
    t.deepEqual([speaker.answering(address), speaker.preferred()], [[first], [first]])
    await speaker.change(terminating)
    t.deepEqual([speaker.answering(address), speaker.preferred()], [[second], [second]])
  })

  for (const [when, getGroup] of Object.entries({
    "is off": undefined,
    "fails on the old node": (name: string) => (name === first ? noPassGroup : 1),
    "fails on the new node": (name: string) => (name === second ? noPassGroup : 1),
    "does not reach the other subnet": (name: string) => (name === first ? 1 : 2),
  }))
    test(`${family}: if connection draining ${when}, the address stays as long as its Pod serves`, async (t) => {
      const speaker = await ring("troupe", terminating, getGroup)
      await speaker.change(() => undefined, 10_000)
      t.deepEqual([speaker.answering(address), speaker.preferred()], [[first], [first, second].sort()])
      await speaker.change((cluster) => cluster.putEndpoints(endpointsOn("a", [second])))
      t.deepEqual(speaker.answering(address), [second])
    })

  for (const protocols of [["UDP"], ["TCP", "UDP"], ["SCTP"]] as const)
    test(`${family}: an address with ${protocols.join(" and ")} stays as long as its Pod serves, since only TCP would follow`, async (t) => {
      const speaker = await ring("troupe", terminating, draining)
      const ports = protocols.map((protocol) => ({ protocol, port: 443 }))
      await speaker.change((cluster) => put(cluster, "a", address, { ...local, ports }))
      t.deepEqual([speaker.answering(address), speaker.preferred()], [[first], [first, second].sort()])
    })

  test(`${family}: a node without an endpoint needs no connection draining, and one with an endpoint is heard when it gets it`, async (t) => {
    t.deepEqual((await ring("troupe", terminating, (name) => Number(name !== third))).answering(address), [second])

    const speaker = await ring("troupe", terminating, (name) => Number(name !== second))
    for (const [name, one] of speaker.speakers) {
      await one.members(...names.map((other) => troupeMember(other, "alive", { passGroup: 1 })))
      if (name === second) await one.drainingSettled(1)
    }
    t.deepEqual([speaker.answering(address), speaker.preferred()], [[second], [second]])
  })

  test(`${family}: where terminating Pods are left early, the address follows the ready ones`, async (t) => {
    const before = (cluster: MemoryClusterApi) => {
      cluster.putEndpoints(endpointsOn("a", [second, third]))
      put(cluster, "a", address, local)
    }
    const speaker = await ring("troupe", before, () => 1)
    const roll = async (ready: readonly string[], ending: readonly string[], thenMs: number) => {
      await speaker.change((cluster) => cluster.putEndpoints(endpointsOn("a", ready, ending)), thenMs)
      return speaker.answering(address)
    }
    t.deepEqual(await roll([first, third], [second], 100), [first])
    t.deepEqual(await roll([third], [first], 100), [third])
  })

  test(`${family}: MetalLB's rules stay in force in a mixed ring`, async (t) => {
    t.deepEqual((await ring("mixed", disjoint)).answering(address), [first, second].sort())
    const speaker = await ring("mixed", terminating)
    t.deepEqual([speaker.answering(address), speaker.advertising()], [[first], [first, second].sort()])
  })

  test(`${family}: with 3 speakers among 100 Nodes, each standby knows exactly the speakers before it`, async (t) => {
    const addresses = Array.from({ length: 41 }, (_, i) => addressOf(i)).sort()
    const { speakers } = await ring("troupe", (cluster) => {
      for (const name of nodeNames(100)) cluster.putNode(node(name))
      for (const [i, one] of addresses.entries()) put(cluster, `s${i}`, one)
    })
    for (const [name, speaker] of speakers) {
      const expected = addresses.map((one) => ({
        ip: one,
        interfaces: "all",
        ahead: hashOrder(one).slice(0, hashOrder(one).indexOf(name)),
      }))
      t.deepEqual(
        tablesAfter(speaker.layer2.flat()).at(-1)?.wire?.standby,
        expected.filter(({ ahead }) => ahead.length > 0),
      )
    }
  })
}

test("one node answers if a dual-stack Service shares its second address", async (t) => {
  const v4 = families.IPv4(0)
  const v6 =
    Array.from({ length: 20 }, (_, i) => families.IPv6(i)).find((one) => hashOrder(one)[0] !== hashOrder(v4)[0]) ?? ""
  const speaker = await ring("troupe", (cluster) => {
    put(cluster, "a", v4, { ingress: [{ ip: v4 }, { ip: v6 }] })
    put(cluster, "b", v6)
  })
  t.deepEqual([...speaker.answering(v4), ...speaker.answering(v6)], [hashOrder(v4)[0], hashOrder(v4)[0]])
})

test("no node answers or stands by for the address of a dual-stack Service whose pool has only BGP", async (t) => {
  const [v4, v6] = ["192.0.2.13", "2001:db8::13"]
  const { speakers, answering } = await ring("troupe", (cluster) => {
    cluster.configure({
      pools: [poolNamed("four", { addresses: [`${v4}/32`] }), poolNamed("six", { addresses: [`${v6}/128`] })],
      l2Advertisements: [l2Named("l2", { ipAddressPools: ["four"] })],
      bgpAdvertisements: [bgpNamed("bgp", { ipAddressPools: ["six"] })],
    })
    put(cluster, "a", v4, { ingress: [{ ip: v4 }, { ip: v6 }] })
  })
  t.deepEqual([answering(v4), answering(v6)], [hashOrder(v4).slice(0, 1), []])
  const standby = [...speakers.values()].flatMap(({ layer2 }) => tablesAfter(layer2.flat()).at(-1)?.wire?.standby ?? [])
  t.deepEqual(new Set(standby.map(({ ip }) => ip)), new Set([v4]))
})

test("a node in maintenance sends its usual AS path as soon as no other node is better", async (t) => {
  const [own = "", ...others] = names
  const three = await ring("troupe", (cluster) => {
    cluster.putEndpoints(endpointsOn("a", [own]))
    put(cluster, "a", families.IPv4(0))
    cluster.putNode(node(own, { departure: "maintenance", labels: { rack: "a" } }))
    // The other nodes announce through an advertisement that this one's configuration omits.
    const select = (operator: "Exists" | "DoesNotExist") => ({
      nodeSelectors: [{ matchExpressions: [{ key: "rack", operator }] }],
    })
    cluster.configure({
      ...dualStack,
      bgpAdvertisements: [bgpNamed("a", select("Exists")), bgpNamed("b", select("DoesNotExist"))],
    })
  })
  const getPrepend = () =>
    three.speakers
      .get(own)
      ?.peers()?.[0]
      ?.routes.map(({ prepend }) => prepend)
  t.deepEqual(getPrepend(), [3])
  for (const name of others)
    await three.change((cluster) => cluster.putNode(node(name, { departure: "shutting-down" })))
  t.deepEqual(getPrepend(), [undefined])
  await three.change((cluster) => cluster.putNode(node(others[0] ?? "")))
  t.deepEqual(getPrepend(), [3])
})

test("a Service with conflicting BGPAdvertisements is announced, and gets one Event", async (t) => {
  const harness = await speaker({ gossip: "off" })
  t.teardown(() => harness.system.stop())
  const serviceSelectors = [{ matchLabels: { tier: "web" } }]
  const bgpAdvertisements = [bgpNamed("all", {}), bgpNamed("web", { localPref: 200, serviceSelectors })]
  await harness.change((cluster) => {
    cluster.configure({ ...dualStack, bgpAdvertisements })
    put(cluster, "a", families.IPv4(0), { labels: { tier: "web" } })
  })
  for (const at of ["alpha", "charlie"]) await harness.change((cluster) => cluster.putEndpoints(endpointsOn("a", [at])))
  t.like(harness.peers()?.[0]?.routes, [{ localPref: 100 }])
  const events = harness.cluster.events.filter(({ reason }) => reason === "conflictingAdvertisements")
  t.deepEqual(
    events.map(({ message }) => message),
    ["BGPAdvertisements web and all have conflicting localPref (200 vs 100), so the route gets 100"],
  )
})
