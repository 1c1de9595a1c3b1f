// ava loads this module before each test file, and the nightly simulations import it. The process fails if one of its actors
// throws, because the restart would hide that. `system.kill` throws nothing.
import { subscribe } from "node:diagnostics_channel"
import { inspect } from "node:util"
import { describeThrown } from "../../supervision/describe.ts"

const expected: RegExp[] = []
const maxPrinted = 10
let unexpected = 0

/** Lets this file's actors throw errors with such a message. It is for the errors that a test causes on purpose. */
export function expectCrashes(message: RegExp): void {
  expected.push(message)
}

subscribe("troupe:actor-error", (event) => {
  const { path, error } = event as { path: string; error: unknown }
  if (expected.some((message) => message.test(describeThrown(error)))) return
  if (++unexpected <= maxPrinted) console.error(`The actor ${path} crashed unexpectedly: ${inspect(error)}`)
})
process.once("exit", () => {
  if (unexpected > 0) process.exitCode = 1
})
