import { diagnose } from "../../diagnosis/diagnose.ts"
import type { CheckOutcome } from "../../diagnosis/summary.ts"
import { describeGossipPartitions } from "../../diagnosis/warnings.ts"
import { pluralize } from "../../diagnosis/text.ts"
import type { GatheredClusterState } from "../diagnose/gather.ts"
import { buildDiagnosisIndex } from "../diagnose/diagnosis-index.ts"
import { formatFailureLines } from "../diagnose/text.ts"
import { checkSpeakers } from "./checks.ts"

const controllerChecks = {
  runs: { result: "passed", message: "a controller is running" },
  "does-not-run": { result: "failed", message: "no controller is running" },
  "not-known": { result: "unknown", message: "no controller responded" },
} as const

/**
 * Checks the health of the Services, the configuration, the controller and the speakers. The returned `healthyMessage` is the
 * summary line to print if all checks pass.
 */
export function checkCluster(gathered: GatheredClusterState): {
  readonly healthyMessage: string
  readonly checks: readonly CheckOutcome[]
} {
  const { statuses, silent, controller, missing, unreachable } = gathered
  const { services, getInput, configurationErrors, gossipPartitions } = buildDiagnosisIndex(gathered)
  const diagnoses = services
    .flatMap((key) => getInput(key) ?? [])
    .map(diagnose)
    .filter(({ state }) => state !== "unmanaged")
  const isReportedBySpeakers = statuses.some(({ configuration }) => configuration.errors.length > 0)
  const failures = [
    ...formatFailureLines(diagnoses),
    ...(isReportedBySpeakers ? [] : configurationErrors.map((error) => `the configuration is invalid (${error})`)),
    ...(gossipPartitions.length === 0 ? [] : [describeGossipPartitions(gossipPartitions)]),
    ...missing,
  ]
  return {
    healthyMessage: `No problems found in ${pluralize(diagnoses.length, "Service")}, ${pluralize(statuses.length, "speaker")}, the controller and the configuration.`,
    checks: [
      ...failures.map((message): CheckOutcome => ({ result: "failed", message })),
      controllerChecks[controller],
      ...checkSpeakers(statuses, unreachable === undefined ? silent.values() : [unreachable]),
    ],
  }
}
