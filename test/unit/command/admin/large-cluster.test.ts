// The work of the commands must not grow with the product of two of a cluster's sizes.
import { mock } from "node:test"
import test from "ava"
import type { DrainStatus } from "../../../../actors/announcer/drain-messages.ts"
import type { JsonObject } from "../../../../common/json.ts"
import type { ClusterShape } from "../../../support/cli/large-cluster.ts"
import { startCounting } from "../../../support/count-work.ts"

const countWork = await startCounting()
const { buildDiagnosisIndex } = await import("../../../../command/admin/diagnose/diagnosis-index.ts")
const { findServiceFaults } = await import("../../../../command/admin/health/services.ts")
const { explainService } = await import("../../../../command/admin/planning/explain.ts")
const { planChanges } = await import("../../../../command/admin/planning/plan.ts")
const { parseClusterObjects } = await import("../../../../command/admin/manifests/parse-objects.ts")
const { findPoolWarnings } = await import("../../../../command/admin/manifests/pool-warnings.ts")
const { confirmMoves } = await import("../../../../command/admin/status/successors.ts")
const { history } = await import("../../../../command/admin/connect/replies/daemon.ts")
const { findMismatch } = await import("../../../../common/shape.ts")
const { checkAddress } = await import("../../../../diagnosis/steps/address.ts")
const { compileConfiguration } = await import("../../../../config/compile.ts")
const { buildLargeCluster, shapes } = await import("../../../support/cli/large-cluster.ts")
const { manifest, options, peer, pool, resource, set } = await import("../../../support/cli/small-cluster.ts")

const invalid = resource("BGPAdvertisement", "invalid", { communities: ["lost"] })

function explain(shape: ClusterShape, services: number, nodes: number, ...more: JsonObject[]): Promise<number> {
  const objects = set(...buildLargeCluster(shape, services, nodes), ...more)
  return countWork(() => explainService(objects, "team-0/app-1", options))
}

function plan(shape: ClusterShape, services: number, nodes: number): Promise<number> {
  const objects = set(...buildLargeCluster(shape, services, nodes))
  return countWork(() => planChanges(objects, [manifest(pool("new", ["192.0.2.0/24"]))], options))
}

function diagnoseAll(shape: ClusterShape, services: number, nodes: number): Promise<number> {
  const objects = set(...buildLargeCluster(shape, services, nodes))
  return countWork(() => {
    const index = buildDiagnosisIndex({ ...options, objects, statuses: [], silent: new Map(), nowMs: 0 })
    return findServiceFaults(index, index.services)
  })
}

for (const [name, shape] of Object.entries(shapes))
  for (const run of [explain, plan])
    test.serial(
      `${run.name}, ${name}: ten times the Services and nodes cost at most twelve times as much`,
      async (t) => {
        const [small, large] = [await run(shape, 100, 6), await run(shape, 1_000, 60)]
        t.true(large <= 12 * small, `${small} steps became ${large}`)
      },
    )

test.serial("explain compiles the pools no more often for more nodes, also if a BGP resource is invalid", async (t) => {
  const [few, many] = [await explain(shapes.bgp, 500, 3, invalid), await explain(shapes.bgp, 500, 30, invalid)]
  t.true(many <= 2 * few, `${few} steps became ${many}`)
})

test.serial("status takes no more work for small pools than for large ones", async (t) => {
  const diagnose = (servicesPerPool: number) => diagnoseAll({ ...shapes.bgp, servicesPerPool }, 300, 10)
  const [few, many] = [await diagnose(300), await diagnose(3)]
  t.true(many <= 2 * few, `${few} steps became ${many}`)
})

test.serial("status does not decide a Service again for each node that is alike", async (t) => {
  const [few, many] = [await diagnoseAll(shapes.bgp, 300, 3), await diagnoseAll(shapes.bgp, 300, 30)]
  t.true(many <= 2 * few, `${few} steps became ${many}`)
})

test.serial("the plan of a BGPPeer ranks only the nodes of the endpoints for a Local Service", async (t) => {
  function planPeer(nodes: number): Promise<number> {
    const objects = set(...buildLargeCluster({ ...shapes.layer2, isLocal: true }, 300, nodes))
    return countWork(() => planChanges(objects, [manifest(peer("new", {}))], options))
  }
  const [few, many] = [await planPeer(10), await planPeer(100)]
  t.true(many <= 1.5 * few, `${few} steps became ${many}`)
})

test.serial("the plan of a move in a large cluster names each node in its reasons", (t) => {
  const objects = set(...buildLargeCluster(shapes.layer2, 10, 30))
  const nodeSelectors = [{ matchExpressions: [{ key: "rack", operator: "NotIn", values: ["1", "2", "3", "4", "5"] }] }]
  const narrowed = resource("L2Advertisement", "pool-0", { ipAddressPools: ["pool-0"], nodeSelectors })
  const [moved] = planChanges(objects, [manifest(narrowed)], options).services
  t.is(new Set(moved?.announcements.layer2.reasons.join(" ").match(/node-\d+/g)).size, 30)
})

test.serial("the check of a Service's address does not search the nodes", async (t) => {
  function check(nodes: number): Promise<number> {
    const objects = set(...buildLargeCluster(shapes.edge, 300, nodes))
    const index = buildDiagnosisIndex({ ...options, objects, statuses: [], silent: new Map(), nowMs: 0 })
    const inputs = index.services.flatMap(index.listInputs)
    return countWork(() => inputs.map(checkAddress))
  }
  const [few, many] = [await check(6), await check(60)]
  t.true(many <= 1.2 * few, `${few} steps became ${many}`)
})

test.serial("the warnings about ten times the pools and nodes cost at most twelve times as much", async (t) => {
  function warn(services: number, nodes: number): Promise<number> {
    const objects = set(...buildLargeCluster(shapes.bgp, services, nodes))
    const { configuration } = parseClusterObjects(objects, options.installNamespace)
    return countWork(() => [...findPoolWarnings(configuration)])
  }
  const [small, large] = [await warn(100, 6), await warn(1_000, 60)]
  t.true(large <= 12 * small, `${small} steps became ${large}`)
})

test.serial("a drain confirms ten times the moves with at most twelve times the work", async (t) => {
  function confirm(length: number): Promise<number> {
    const build = (node: string, state: "moved" | "announced"): DrainStatus => {
      const common = { protocol: "bgp", ips: ["192.0.2.1"], state, isOnlyCandidate: false } as const
      const services = Array.from({ length }, (_, i) => ({ ...common, service: `shop/app-${i}` }))
      return { node, command: false, services, routes: {}, done: false }
    }
    const [own, other] = [build("a", "moved"), build("b", "announced")]
    return countWork(() => t.true(confirmMoves(own, [other]).services.every(({ to }) => to === "b")))
  }
  const [small, large] = [await confirm(100), await confirm(1_000)]
  t.true(large <= 12 * small, `${small} steps became ${large}`)
})

test.serial("the check of a history does not prepare its shape again for each entry", (t) => {
  const entries = Array.from({ length: 1_000 }, (_, atMs) => ({ atMs }))
  const reply = { component: "speaker", name: "a", nowMs: 0, next: "", subnets: [], entries }
  const listFields = mock.method(Object, "entries")
  t.teardown(() => listFields.mock.restore())
  t.is(findMismatch(history, reply), undefined)
  t.true(listFields.mock.callCount() <= 2, `${listFields.mock.callCount()} shapes`)
})

test.serial("the ranges of an unchanged pool are not parsed again", async (t) => {
  const ranges = Array.from({ length: 2_000 }, (_, i) => `172.16.${i >> 7}.${2 * (i & 127)}/32`)
  const objects = set(pool("large", ranges))
  const compile = () =>
    countWork(() =>
      t.true(compileConfiguration(parseClusterObjects(objects, options.installNamespace).configuration).ok),
    )
  const [first, second] = [await compile(), await compile()]
  t.true(second <= first / 4, `${first} steps, and then ${second}`)
})
