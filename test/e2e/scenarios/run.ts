import type { ExecutionContext } from "ava"
import ava from "ava"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { addressScenarios } from "./addresses.ts"
import { commandScenarios } from "./commands.ts"
import { conditionScenarios } from "./conditions.ts"
import { electionScenarios } from "./election.ts"
import { familyScenarios } from "./families.ts"
import { operatorScenarios } from "./operators.ts"
import { planScenarios } from "./plans.ts"
import { poolScenarios } from "./pools.ts"
import { resourceScenarios } from "./resources.ts"
import { comparePermissions } from "./permissions.ts"
import type { Scenario } from "./scenario.ts"
import type { Server } from "./servers.ts"
import { speakerScenarios } from "./speaker.ts"
import { timingScenarios } from "./timing.ts"
import { webhookScenarios } from "./webhooks.ts"
import { ScenarioCluster } from "./cluster.ts"
import { retentionScenarios } from "./retention.ts"

const scenarios: readonly Scenario[] = [
  ...resourceScenarios,
  ...addressScenarios,
  ...familyScenarios,
  ...poolScenarios,
  ...electionScenarios,
  ...timingScenarios,
  ...conditionScenarios,
  ...operatorScenarios,
  ...commandScenarios,
  ...retentionScenarios,
  ...webhookScenarios,
  ...planScenarios,
  ...speakerScenarios,
]

/** Includes the time to build the server. */
const startWithinMs = 1_800_000
const scenarioWithinMs = 300_000

/** Runs all scenarios that the server supports, in sequence, against one cluster. */
export function runScenarios(
  allowed: (scenario: Scenario) => boolean,
  start: () => Promise<Server>,
  { recordsCalls }: { readonly recordsCalls: boolean },
): void {
  let cluster: ScenarioCluster | undefined
  ava.before("the cluster starts", async (t) => {
    t.timeout(startWithinMs)
    cluster = await ScenarioCluster.start(await start())
  })
  ava.after.always("the cluster ends", () => cluster?.end())
  const withWire = requires(namespaces, "arping", "curl")
  for (const scenario of scenarios.filter(allowed)) {
    const test = scenario.needs === "wire" || scenario.needs === "etcd" ? withWire : ava
    test.serial(scenario.name, async (t: ExecutionContext) => {
      t.timeout(scenarioWithinMs)
      if (cluster === undefined) throw new Error("there is no cluster")
      const there = cluster
      t.teardown(() => there.clean())
      await scenario.run(t, there)
      t.deepEqual(there.daemons.forbidden(), [], "the roles lack a right")
    })
  }
  if (recordsCalls) {
    ava.serial("the scenarios need each right in deploy/rbac.yaml, and no other", (t) => {
      comparePermissions(t, cluster?.server.calls?.() ?? [])
    })
  }
}
