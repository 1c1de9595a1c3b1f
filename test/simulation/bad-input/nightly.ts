// Fuzzes each decoder with millions of inputs: `node test/simulation/bad-input/nightly.ts [--inputs 5000000]
// [--seed N]`. At the first failure it prints the input and exits with 1.
import { parseArgs } from "node:util"
import { seed } from "../../support/seed.ts"
import { fuzz, targets } from "./decoders.ts"
import { Mutator } from "./mutator.ts"

const { values } = parseArgs({
  options: {
    inputs: { type: "string", default: "5000000" },
    seed: { type: "string", default: `${seed}` },
  },
})
console.log(`seed ${values.seed}`)
for (const target of targets) {
  const beganMs = performance.now()
  const wrong = fuzz(target, new Mutator(Number(values.seed)), Number(values.inputs))
  if (wrong !== undefined) {
    console.log(wrong)
    process.exitCode = 1
  }
  const seconds = (performance.now() - beganMs) / 1000
  console.log(
    `${target.name}: ${values.inputs} inputs in ${seconds.toFixed(0)} s, ${wrong === undefined ? "no harm" : "HARM"}`,
  )
}
