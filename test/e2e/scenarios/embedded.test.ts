import { kubectlProgram, linux, unmet } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { runScenarios } from "./run.ts"
import { embeddedServer } from "./servers.ts"

// Runs the scenarios against the embedded API server.
if (unmet(linux, kubectlProgram) === undefined)
  runScenarios(({ needs }) => needs === undefined || needs === "wire" || needs === "disposable", embeddedServer, {
    recordsCalls: false,
  })
else requires(linux, kubectlProgram)("the scenarios against the embedded API server", () => undefined)
