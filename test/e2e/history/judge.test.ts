// One short trial. `past.test.ts` has the long ones.
import { createDice, judgeDashboard, quickFaults } from "../../support/history/judge.ts"
import { labTest } from "../../support/lab/support.ts"
import { seed } from "../../support/seed.ts"

const test = labTest("bird", "birdc", "arping")

test("the dashboard shows what the client and the routers saw, live and afterwards", async (t) => {
  t.timeout(600_000)
  const dice = createDice(seed)
  const faults = [...dice.shuffle(quickFaults).slice(0, 2), dice.pick(["gossip is cut", "a link is cut"] as const)]
  await judgeDashboard(t, { nodes: 2, faults, dice, isCutShort: true })
})
