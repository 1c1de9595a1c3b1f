import test from "ava"
import { buildDiagnosisIndex } from "../../../command/admin/diagnose/diagnosis-index.ts"
import { findServiceFaults } from "../../../command/admin/health/services.ts"
import { planChanges } from "../../../command/admin/planning/plan.ts"
import type { JsonObject } from "../../../common/json.ts"
import { diagnose } from "../../../diagnosis/diagnose.ts"
import { suspectPathFilter } from "../../../diagnosis/routes.ts"
import * as small from "../../support/cli/small-cluster.ts"

const { applied, manifest, options, resource, set } = small
const routed = [
  small.pool("lan", ["10.0.0.0/24"]),
  small.peer("tor"),
  resource("BGPAdvertisement", "all"),
  small.service("web", { ip: "10.0.0.1", pool: "lan", labels: { tier: "web" } }),
  small.endpoints("web", "n1"),
]
const preferred = resource("BGPAdvertisement", "web", {
  localPref: 200,
  serviceSelectors: [{ matchLabels: { tier: "web" } }],
})
const conflict = "BGPAdvertisements web and all have conflicting localPref (200 vs 100), so the route gets 100"

const buildIndex = (...objects: readonly JsonObject[]) =>
  buildDiagnosisIndex({ ...options, objects: set(...objects), statuses: [], silent: new Map(), nowMs: 0 })

test("status and diagnose name a conflict, and the Service is announced", (t) => {
  const index = buildIndex(...small.machines, ...routed, preferred)
  const faults = findServiceFaults(index, ["default/web"]).filter(({ result }) => result !== "unknown")
  t.like(faults, [{ kind: "advertisements-conflict", result: "warning", line: `default/web: ${conflict}` }])
  t.true(index.listInputs("default/web").some((input) => diagnose(input).warnings.includes(conflict)))
})

test("a plan names the conflict that it causes", (t) => {
  const present = set(...small.machines, ...routed.map(applied))
  const [change] = planChanges(present, [manifest(preferred)], options).services
  t.true(change?.risks?.includes(conflict))
})

test("the router's filter is a suspect only if every route has the long AS path", (t) => {
  function suspect(...types: readonly string[]): string | undefined {
    const nodes = small.nodes.map((name, i) => ({
      ...small.node(name),
      status: { conditions: ["Ready", types[i] ?? "Other"].map((type) => ({ type, status: "True" })) },
    }))
    const speakers = small.nodes.map((name) => small.speaker(name))
    const [input] = buildIndex(...nodes, ...speakers, ...routed).listInputs("default/web")
    return input && suspectPathFilter(input.announced)
  }
  const down = "GracefulNodeShutdownInProgress"
  t.regex(suspect(down, down, down) ?? "", /AS path filter/)
  t.is(suspect(down, down), undefined)
  t.is(suspect(down, down, "MaintenanceInProgress"), undefined)
})
