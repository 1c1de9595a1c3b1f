// The work of the commands must not grow with the product of two of a cluster's sizes.
import test from "ava"
import type { JsonObject } from "../../../../common/json.ts"
import type { ClusterShape } from "../../../support/cli/large-cluster.ts"
import { startCounting } from "../../../support/count-work.ts"

const countWork = await startCounting()
const { buildDiagnosisIndex } = await import("../../../../command/admin/diagnose/diagnosis-index.ts")
const { findServiceFaults } = await import("../../../../command/admin/health/services.ts")
const { explainService } = await import("../../../../command/admin/planning/explain.ts")
const { planChanges } = await import("../../../../command/admin/planning/plan.ts")
const { parseClusterObjects } = await import("../../../../command/admin/manifests/parse-objects.ts")
const { compileConfiguration } = await import("../../../../config/compile.ts")
const { buildLargeCluster, shapes } = await import("../../../support/cli/large-cluster.ts")
const { manifest, options, pool, resource, set } = await import("../../../support/cli/small-cluster.ts")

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
