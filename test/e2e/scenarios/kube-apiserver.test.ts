import ava from "ava"
import { installed } from "../../../lab/run.ts"
import { runScenarios } from "./run.ts"
import type { Scenario } from "./scenario.ts"
import { realServer } from "./servers.ts"

// The same scenarios, and those that need more, against Kubernetes' own API server.
const kubectl = await installed(process.env["KUBECTL"] || "kubectl")
const server = kubectl ? await realServer() : "needs kubectl"
const given = Boolean(process.env["TROUPE_TEST_KUBECONFIG"])
if (typeof server === "string") ava.skip(`the scenarios against a real kube-apiserver (${server})`, () => undefined)
else {
  const allowed = ({ needs }: Scenario) => !given || needs === undefined || needs === "users"
  runScenarios(allowed, server.start, { recordsCalls: !given })
}
