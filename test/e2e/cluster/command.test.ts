import { readFileSync } from "node:fs"
import { leftovers } from "../../support/lab/support.ts"
import { findMissingRequirements } from "../../dev-cluster/requirements.ts"
import { kubernetesBuild, namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { startCommand } from "./command.ts"

const name = `command${process.pid}`
const missing = await findMissingRequirements()
const test = requires(namespaces, kubernetesBuild, () => missing).serial

test("interrupting a starting cluster cleans up, and the next start cleans up after a killed one", async (t) => {
  t.timeout(600_000)
  const killed = startCommand("--name", name, "--nodes", "1")
  await killed.waitForOutput("created the virtual network")
  killed.child.kill("SIGKILL")
  await killed.ended
  t.not(leftovers(name).length, 0, "something was left")

  const next = startCommand("--name", name, "--nodes", "1")
  await next.waitForOutput("the API server is now accepting requests")
  const second = startCommand("--name", name)
  t.is(await second.ended, 1)
  t.regex(second.output(), /^cluster: A test lab named \S+ is already running/)
  next.child.kill("SIGTERM")
  t.is(await next.ended, 0, next.output())
  t.deepEqual(leftovers(name), [])
  t.false(readFileSync("/proc/self/mountinfo", "utf8").includes(`troupe-${name}`))
})

test("each invalid option gets a one-line error", async (t) => {
  for (const [args, message] of [
    [["--script", "tragedy"], /Unknown script "tragedy"/],
    [["--nodes", "many"], /--nodes must be a number from 1 to 9/],
    [["--name", "../x"], /lowercase letters, digits and dashes/],
  ] as const) {
    const wrong = startCommand(...args)
    t.is(await wrong.ended, 1)
    t.regex(wrong.output(), message)
  }
})
