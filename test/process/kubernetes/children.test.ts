// The child processes of the daemons, on a node that refuses to start them or to signal them.
import type { ChildProcess } from "node:child_process"
import { subscribe, unsubscribe } from "node:diagnostics_channel"
import { constants } from "node:os"
import anyTest, { type ExecutionContext } from "ava"
import { spawnIssueSelfSigned } from "../../../kubernetes/certificates/subprocess.ts"
import { getPluginCredentials } from "../../../kubernetes/client/connection/kubeconfig/plugin.ts"
import { ReviewQueue } from "../../../kubernetes/webhooks/review-queue.ts"
import { until } from "../../support/until.ts"

const test = anyTest.serial
type Errno = keyof typeof constants.errno

const isRunning = ({ pid, exitCode, signalCode }: ChildProcess) => pid !== undefined && exitCode === null && !signalCode

/** Lets a system call fail for each new child. Node's own handling of the error stays real. */
function refuse(t: ExecutionContext, call: "spawn" | "kill", errno: Errno | undefined) {
  const seen = { children: [] as ChildProcess[], maxRunning: 0 }
  const onChild = (message: unknown) => {
    const child = (message as { process: ChildProcess & { _handle: Record<string, unknown> } }).process
    if (errno !== undefined) child._handle[call] = () => -constants.errno[errno]
    seen.maxRunning = Math.max(seen.maxRunning, seen.children.filter(isRunning).length + 1)
    seen.children.push(child)
  }
  subscribe("child_process", onChild)
  t.teardown(() => void unsubscribe("child_process", onChild))
  return seen
}

function startQueue(t: ExecutionContext) {
  const queue = new ReviewQueue(async () => ({}) as never)
  t.teardown(() => queue.stop())
  return queue
}

const small = { path: "/convert", body: "{}", namespace: "metallb-system", mode: "native" } as const

for (const errno of ["EACCES", "ENOSYS"] as const)
  test(`if signals fail with ${errno}, the process for reviews still ends, and the next one starts only then`, async (t) => {
    const seen = refuse(t, "kill", errno)
    const queue = startQueue(t)
    for (let round = 0; round < 2; round++) {
      t.true((await queue.review("client", small)).ok)
      queue.stop()
    }
    await until(() => !seen.children.some(isRunning), "the end of each process")
    t.like(seen, { maxRunning: 1, children: { length: 2 } })
  })

test("a process that is no longer needed is killed, even if it hangs", async (t) => {
  const { children } = refuse(t, "kill", undefined)
  const queue = startQueue(t)
  await queue.review("client", small)
  children[0]?.kill("SIGSTOP")
  t.teardown(() => void children[0]?.kill("SIGKILL"))
  queue.stop()
  await until(() => !children.some(isRunning), "the end of the process")
  t.is(children[0]?.signalCode, "SIGKILL")
})

// Node reports these in three ways: later, later and without the pipes, and at once.
for (const errno of ["EACCES", "EMFILE", "ENOMEM"] as const)
  test(`a process that cannot start (${errno}) fails its task, and the error says what it was for`, async (t) => {
    refuse(t, "spawn", errno)
    const reviewed = await startQueue(t).review("client", small)
    t.regex(reviewed.ok ? "" : reviewed.error.error, new RegExp(`^the process for reviews .*spawn.* ${errno}`))

    await t.throwsAsync(spawnIssueSelfSigned(0), { message: new RegExp(`issues certificates .*spawn.* ${errno}`) })

    const exec = { apiVersion: "client.authentication.k8s.io/v1beta1", command: "true" }
    const entry = { name: errno, directory: "/", fields: { exec } }
    await t.throwsAsync(getPluginCredentials({ cluster: entry, user: entry, context: entry }, undefined), {
      message: `the credential plugin "true" of user "${errno}" cannot be run (${errno})`,
    })
  })
