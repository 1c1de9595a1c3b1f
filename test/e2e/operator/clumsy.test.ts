import { runProgram } from "../../../lab/run.ts"
import { helmProgram, kubeApiServerProgram, kubectlProgram, namespaces } from "../../support/prerequisites.ts"
import { isNightly, requires } from "../../support/requires.ts"
import { getSeedRange } from "../../support/seed.ts"
import { upgrades } from "./commands.ts"

const test = requires(namespaces, kubeApiServerProgram, helmProgram, kubectlProgram, "unshare")
const seeds = getSeedRange(isNightly ? 60 : 2)

test(`no slip of an operator takes an address, seeds ${seeds}`, async (t) => {
  const timeoutMs = (isNightly ? 90 : 10) * 60_000
  t.timeout(timeoutMs)
  const args = ["--net", process.execPath, "test/e2e/operator/clumsy.ts", seeds]
  const { code, out, error } = await runProgram("unshare", args, { timeoutMs })
  t.is(code, 0, out + error)
})

test("each upgrade of the pages keeps the other values", (t) => {
  t.true(upgrades.length > 5)
  for (const command of upgrades) t.regex(command, / (-n|--namespace) metallb-system --reset-then-reuse-values/)
})
