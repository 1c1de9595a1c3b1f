// The settings of package.json, which cannot hold a function. ava loads no TypeScript as its configuration.
import manifest from "../../package.json" with { type: "json" }
import { observeRun } from "./observe.ts"

export default { ...manifest.ava, nonSemVerExperiments: { observeRunsFromConfig: true }, observeRun }
