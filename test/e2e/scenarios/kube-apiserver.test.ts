import { kubeApiServerProgram, kubectlProgram, unmet } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { runScenarios } from "./run.ts"
import type { Scenario } from "./scenario.ts"
import { realServer } from "./servers.ts"

// The same scenarios, and those that need more, against Kubernetes' own API server.
const given = Boolean(process.env["TROUPE_TEST_KUBECONFIG"])
const server = unmet(kubectlProgram, given ? [] : kubeApiServerProgram) ?? (await realServer())
if (typeof server === "string") requires(() => server)("the scenarios against a real kube-apiserver", () => undefined)
else {
  const allowed = ({ needs }: Scenario) => !given || needs === undefined || needs === "users"
  runScenarios(allowed, server.start, { recordsCalls: !given })
}
