import { type Outcome, runScenario } from "../../support/simulated/run.ts"
import type { Scenario, TimedFault } from "../../support/simulated/scenario.ts"
import { isAlwaysForbidden } from "./verdict.ts"

/** The maximum number of runs for shrinking. */
const maxRuns = 60
const minMs = 400

/** Removes faults and halves durations for as long as the same invariant is violated. A crash or a stuck address on the way replaces it. */
export async function shrink(outcome: Outcome, onProgress: (text: string) => void = () => undefined): Promise<Outcome> {
  let smallest = outcome
  let runs = 0
  const breaks = async (scenario: Scenario): Promise<boolean> => {
    if (++runs > maxRuns) return false
    const tried = await runScenario(scenario)
    const invariant = tried.violation?.invariant
    if (!isAlwaysForbidden(invariant) && invariant !== smallest.violation?.invariant) return false
    smallest = tried
    onProgress(`${smallest.scenario.faults.length} faults, ${scenario.hosts} hosts after ${runs} plays`)
    return true
  }
  /** Returns true if the scenario got smaller, so that another pass may help. */
  const pass = async (): Promise<boolean> => {
    let found = false
    for (const fault of [...smallest.scenario.faults].reverse())
      found = (await breaks(without(smallest.scenario, fault))) || found
    for (const fault of smallest.scenario.faults)
      if (fault.forMs > minMs) found = (await breaks(shorter(smallest.scenario, fault))) || found
    for (const address of smallest.scenario.addresses) {
      const addresses = smallest.scenario.addresses.filter((each) => each !== address)
      if (addresses.length > 0) found = (await breaks({ ...smallest.scenario, addresses })) || found
    }
    if (smallest.scenario.loss > 0) found = (await breaks({ ...smallest.scenario, loss: 0 })) || found
    return found
  }
  while (await pass());
  return smallest
}

const without = (scenario: Scenario, fault: TimedFault): Scenario => ({
  ...scenario,
  faults: scenario.faults.filter((each) => each !== fault),
})

const shorter = (scenario: Scenario, fault: TimedFault): Scenario => ({
  ...scenario,
  faults: scenario.faults.map((each) => (each === fault ? { ...fault, forMs: Math.round(fault.forMs / 2) } : each)),
})
