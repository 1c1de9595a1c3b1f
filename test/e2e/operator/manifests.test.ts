import { runProgram } from "../../../lab/run.ts"
import { helmProgram, kubeApiServerProgram, kubectlProgram, namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const test = requires(namespaces, kubeApiServerProgram, helmProgram, kubectlProgram, "unshare")

test("a real API server with our webhook accepts every manifest of the pages, also after a restore", async (t) => {
  const timeoutMs = 10 * 60_000
  t.timeout(timeoutMs)
  const { code, out, error } = await runProgram(
    "unshare",
    ["--net", process.execPath, "test/e2e/operator/manifests.ts"],
    { timeoutMs },
  )
  t.is(code, 0, out + error)
  t.regex(out, /^guides\/layer2.md: \d+ accepted/m)
})
