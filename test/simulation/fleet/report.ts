import type { Outcome } from "../../support/simulated/run.ts"
import { describeFault, type Scenario } from "../../support/simulated/scenario.ts"

const linesKept = 40
const widest = 240

/** Formats a failure: the violated invariant, the faults, the speakers' logs, and the command that reproduces it. */
export function formatFailure({ scenario, violation, logLines }: Outcome): string {
  const { seed, hosts, addresses, loss, plainHosts, policy, pods, faults } = scenario
  const plain = plainHosts.length === 0 ? "" : `, like MetalLB's: ${plainHosts.join(", ")}`
  const local = pods === undefined ? "" : `, Local with Pods on ${pods.join(", ")}`
  const atSeconds = (violation?.atMs ?? 0) / 1000
  const near = logLines.filter((line) => Number(line.split(" ", 1)[0]) >= atSeconds - 10).slice(-linesKept)
  return [
    `seed ${seed}: ${violation?.invariant ?? "nothing"} broke at ${atSeconds.toFixed(2)} s: ${violation?.text ?? ""}`,
    `  ${hosts} speakers, ${addresses.join(", ")}, ${(loss * 100).toFixed(1)} % lost${plain}${policy ? `, ${policy}` : ""}${local}`,
    ...faults.map((fault) => `  ${describeFault(fault)}`),
    ...near.map((line) => `    ${line.slice(0, widest)}`),
    `again: ${formatCommand(scenario)}`,
  ].join("\n")
}

export const formatCommand = (scenario: Scenario): string =>
  `node test/simulation/fleet/nightly.ts --scenario '${JSON.stringify(scenario)}'`

/** Formats durations as `p50 / p95 / max` in whole milliseconds. */
export function formatPercentiles(times: readonly number[]): string {
  if (times.length === 0) return "never"
  const sorted = [...times].sort((a, b) => a - b)
  const at = (share: number) => Math.round(sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? 0)
  return `${sorted.length} times, ${at(0.5)} / ${at(0.95)} / ${at(1)} ms`
}
