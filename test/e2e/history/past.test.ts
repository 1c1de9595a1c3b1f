// The long trials of the dashboard, with every fault in a random order.
import { cutLink, endSessions } from "../../support/history/judge.ts"
import {
  createDice,
  cutGossip,
  cutPower,
  type LabFault,
  quickFaults,
  runTrial,
} from "../../support/history/lab-trial.ts"
import { labTest } from "../../support/lab/support.ts"
import { isNightly } from "../../support/requires.ts"
import { seed } from "../../support/seed.ts"

const test = labTest("bird", "birdc", "arping")

const series: readonly (readonly LabFault[])[] = [
  ...[...quickFaults, cutGossip, cutLink].map((fault) => [fault]),
  // A node that dies is unknown since its last record, which can be a minute old: more than a tenth of a trial. A session's
  // return leaves a record on each node.
  [endSessions, cutPower],
]

for (let i = 0; i < (isNightly ? 6 : 1); i++) {
  const nodes = 2 + (i % 2)
  test(`with ${nodes} nodes and seed ${seed + i}, the dashboard shows what the client and the routers saw`, async (t) => {
    t.timeout(900_000)
    const dice = createDice(seed + i)
    await runTrial(t, { nodes, faults: dice.shuffle(series).flat(), dice })
  })
}
