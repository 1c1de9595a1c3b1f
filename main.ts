// The entry point of `troupe` in a checkout and in the npm package.
import { runTroupe } from "./command/cli/run.ts"
import { addLabCommand } from "./lab/options.ts"

await runTroupe(addLabCommand)
