// The commands decide once for each class of nodes, and plan only what a change can reach. Both must give what the long way gives.
import test from "ava"
import * as fc from "fast-check"
import { parseClusterObjects } from "../../../../command/admin/manifests/parse-objects.ts"
import {
  compileActiveConfig,
  type ElectionDetail,
  predictAnnouncements,
} from "../../../../command/admin/planning/announcements.ts"
import { planChanges } from "../../../../command/admin/planning/plan.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { compileUsable } from "../../../../config/compile.ts"
import { drainTaint, excludeLabel } from "../../../../decisions/announcement/fitness.ts"
import { decideService } from "../../../../decisions/announcement/service.ts"
import { buildSharedAddress } from "../../../../decisions/announcement/shared-address.ts"
import {
  applied,
  endpoints,
  installNamespace,
  manifest,
  node,
  options,
  peer,
  pool,
  resource,
  service,
  set,
} from "../../../support/cli/small-cluster.ts"

const names = ["n1", "n2", "n3", "n4", "n5", "n6"]
const rack = fc.constantFrom("a", "b")
const selectors = fc.constantFrom({}, ...["a", "b"].map((one) => ({ nodeSelectors: [{ matchLabels: { rack: one } }] })))
const pools = fc.constantFrom({}, { ipAddressPools: ["p0"] }, { ipAddressPools: ["p1"] })
const merge = (...parts: readonly fc.Arbitrary<JsonObject>[]) =>
  fc.tuple(...parts).map((all): JsonObject => Object.assign({}, ...all))

const buildNode = (name: string) =>
  fc
    .tuple(rack, fc.constantFrom("", "", "", excludeLabel, drainTaint, "ToBeDeletedByClusterAutoscaler"))
    .map(([rack, key]) =>
      key === excludeLabel
        ? node(name, { rack, [key]: "" })
        : { ...node(name, { rack }), spec: { taints: key ? [{ key, effect: "NoSchedule" }] : [] } },
    )

/** The community `lost` makes an advertisement invalid, and the profile `lost` a peer. */
const configuration = fc.tuple(
  fc.constantFrom("192.0.2.0/28", "192.0.2.2/31").map((range) => pool("p0", [range])),
  fc.constant(pool("p1", ["192.0.2.16/28"])),
  ...["x", "y"].flatMap((name) => [
    merge(selectors, pools).map((spec) => resource("L2Advertisement", name, spec)),
    merge(
      selectors,
      pools,
      fc.constantFrom({}, {}, {}, { peers: ["x"] }, { communities: ["1:1"] }, { communities: ["lost"], peers: ["y"] }),
    ).map((spec) => resource("BGPAdvertisement", name, spec)),
    merge(selectors, fc.constantFrom({}, {}, {}, {}, {}, { bfdProfile: "lost" })).map((spec) =>
      peer(name, { peerAddress: name === "x" ? "10.0.0.1" : "10.0.0.2", ...spec }),
    ),
  ]),
)

/** The first two share their address. */
const services = fc.tuple(
  ...[1, 1, 2, 17].flatMap((host, i) => [
    fc.constantFrom("Cluster", "Local").map((externalTrafficPolicy) =>
      service(`s${i}`, {
        ip: `192.0.2.${host}`,
        pool: host < 16 ? "p0" : "p1",
        annotations: { "metallb.io/allow-shared-ip": `key${host}` },
        spec: { externalTrafficPolicy, selector: { app: "a" }, ports: [{ protocol: "TCP", port: 80 + i }] },
      }),
    ),
    fc.subarray(names).map((hosts) => endpoints(`s${i}`, ...hosts)),
  ]),
)

const cluster = fc.tuple(configuration, services, fc.tuple(...names.map(buildNode))).map((parts) => parts.flat())

test("each node gets the verdict that its own speaker would reach", async (t) => {
  const check = fc.property(cluster, (objects) => {
    const parsed = parseClusterObjects(set(...objects), installNamespace)
    const active = compileActiveConfig(parsed, installNamespace)
    const { nodes, lastResortTaints } = parsed
    const context = { nodes, speakers: new Set(names), loadBalancerClass: "" }
    for (const nodeName of names) {
      const { snapshot } = compileUsable(parsed.configuration, { nodeName })
      if (snapshot === undefined) throw new Error("Layer 2 is always valid here.")
      t.deepEqual(active.snapshots.get(nodeName)?.peers, snapshot.peers)

      const { speakers } = context
      const clusterWide = compileUsable(parsed.configuration, {}).snapshot ?? snapshot
      const view = {
        nodeName,
        snapshot,
        clusterWide,
        nodes,
        speakers,
        lastResortTaints,
        ignoreExcludeLoadBalancer: false,
      }
      for (const [key, one] of parsed.services) {
        const own = parsed.endpoints.get(key)
        const shared = buildSharedAddress([{ service: one, endpoints: own }, ...active.listSharers(one)], view)
        const { verdicts } = predictAnnouncements(one, own, active, context, "every-node")
        t.deepEqual(verdicts.get(nodeName), decideService(one, own, view, { shared }))
      }
    }
  })
  await fc.assert(check, { numRuns: 60 })
})

test("an election by shortlist has the winner of the whole one", async (t) => {
  const more = fc.tuple(...Array.from({ length: 14 }, (_, i) => buildNode(`m${i}`)))
  let elected = 0
  const check = fc.property(cluster, more, fc.boolean(), (objects, others, hasGossip) => {
    const parsed = parseClusterObjects(set(...objects, ...others), installNamespace)
    const active = compileActiveConfig(parsed, installNamespace)
    const { nodes } = parsed
    const speakers = hasGossip ? new Set(nodes.keys().drop(2)) : ("off" as const)
    const context = { nodes, speakers, loadBalancerClass: "" }
    for (const [key, one] of parsed.services) {
      const predict = (detail: ElectionDetail) =>
        predictAnnouncements(one, parsed.endpoints.get(key), active, context, detail)
      const [brief, whole] = [predict("shortlist"), predict("leader")]
      t.deepEqual([brief.layer2, brief.bgp], [whole.layer2, whole.bgp])
      if (whole.layer2 !== undefined) elected++
    }
  })
  await fc.assert(check, { numRuns: 100 })
  t.true(elected > 0)
})

test("a plan lists the same Services if it has to look at all of them", async (t) => {
  // This kind could affect any Service, and this object affects none.
  const unused = manifest(resource("BFDProfile", "unused"))
  let listed = 0
  const check = fc.property(cluster, cluster, fc.array(fc.nat(15), { maxLength: 2 }), (objects, other, picks) => {
    const present = set(...objects.map(applied))
    const manifests = other.filter((_, i) => picks.includes(i)).map(manifest)
    const { services: near, unchanged } = planChanges(present, manifests, options)
    t.like(planChanges(present, [...manifests, unused], options), { unchanged })
    t.deepEqual(planChanges(present, [...manifests, unused], options).services, near)
    listed += near.length
  })
  await fc.assert(check, { numRuns: 100 })
  t.true(listed > 0)
})
