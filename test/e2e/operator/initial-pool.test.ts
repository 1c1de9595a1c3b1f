import { runProgram } from "../../../lab/run.ts"
import { helmProgram, kubeApiServerProgram, kubectlProgram, namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const test = requires(namespaces, kubeApiServerProgram, helmProgram, kubectlProgram, "unshare")

test("initialAddresses creates one pool, once, whatever Helm does afterwards", async (t) => {
  const timeoutMs = 10 * 60_000
  t.timeout(timeoutMs)
  const { code, out, error } = await runProgram(
    "unshare",
    ["--net", process.execPath, "test/e2e/operator/initial-pool.ts"],
    { timeoutMs },
  )
  t.is(code, 0, out + error)
})
