// The entry point of `troupe` in the image. Elsewhere it is the project's `main.ts`, which adds the lab.
import { runTroupe } from "./run.ts"

await runTroupe()
