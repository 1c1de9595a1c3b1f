// Short trials. `past.test.ts` has the long ones.
import { cutLink } from "../../support/history/judge.ts"
import { createDice, cutGossip, quickFaults, runTrial } from "../../support/history/lab-trial.ts"
import { labTest } from "../../support/lab/support.ts"
import { seed } from "../../support/seed.ts"

const test = labTest("bird", "birdc", "arping")

for (const [i, last] of [cutGossip, cutLink].entries())
  test(`with seed ${seed + i}, the dashboard shows what the client and the routers saw, live and afterwards`, async (t) => {
    t.timeout(600_000)
    const dice = createDice(seed + i)
    await runTrial(t, { nodes: 2, faults: [...dice.shuffle(quickFaults).slice(0, 2), last], dice, isCutShort: true })
  })
