import { kubeApiServerProgram, kubectlProgram, unmet } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { runScenarios } from "./run.ts"
import type { Scenario } from "./scenario.ts"
import { realServer } from "./servers.ts"

// Runs all scenarios against a real kube-apiserver, including those that the embedded server cannot run.
const hasKubeconfig = Boolean(process.env["TROUPE_TEST_KUBECONFIG"])
const server = unmet(kubectlProgram, hasKubeconfig ? [] : kubeApiServerProgram) ?? (await realServer())
if (typeof server === "string") requires(() => server)("the scenarios against a real kube-apiserver", () => undefined)
else {
  const allowed = ({ needs }: Scenario) => !hasKubeconfig || needs === undefined || needs === "users"
  runScenarios(allowed, server.start, { recordsCalls: !hasKubeconfig })
}
