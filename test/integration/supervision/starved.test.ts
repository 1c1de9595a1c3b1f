import fs from "node:fs"
import path from "node:path"
import type { Actor } from "../../../supervision/actor.ts"
import { createActorRef } from "../../../supervision/system.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { start } from "../../support/supervision/harness.ts"
import type { WorkerMessage } from "../../support/supervision/threads/worker.ts"

const test = requires(namespaces)

/** Limits this process to 5% of a core. Returns a function that lifts the limit. */
function limitCpu(): () => void {
  const isV2 = fs.existsSync("/sys/fs/cgroup/cgroup.controllers")
  const root = isV2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu"
  const own = (isV2 ? /^0::(.*)/m : /:cpu(?:,cpuacct)?:(.*)/).exec(fs.readFileSync("/proc/self/cgroup", "utf8"))?.[1]
  const home = path.join(root, own ?? "")
  const limited = path.join(isV2 ? root : home, `troupe-starved-${process.pid}`)
  const enter = (group: string) => fs.writeFileSync(path.join(group, "cgroup.procs"), String(process.pid))
  fs.mkdirSync(limited)
  fs.writeFileSync(path.join(limited, isV2 ? "cpu.max" : "cpu.cfs_quota_us"), "5000")
  enter(limited)
  return () => {
    enter(home)
    fs.rmdirSync(limited)
  }
}

test("a thread that is silent only for lack of CPU is not restarted", async (t) => {
  const { system } = start()
  t.teardown(() => system.stop())
  const started = Promise.withResolvers<void>()
  const parent: Actor<undefined, undefined, "started"> = {
    kind: "parent",
    start(_, context) {
      const url = new URL("../../support/supervision/threads/worker.ts", import.meta.url).href
      const liveness = { everyMs: 500, silentMs: 2_500 }
      context.spawnThread({
        id: "worker",
        entry: { kind: "module", url, config: {} },
        liveness,
        started: () => "started",
      })
    },
    receive: (): undefined => {
      started.resolve()
    },
  }
  system.spawn({ id: "parent", actor: parent, config: undefined })
  await started.promise
  t.teardown(limitCpu())
  const worker = createActorRef<WorkerMessage>("/parent/worker")
  system.send(worker, { kind: "add", by: 1 })
  system.send(worker, { kind: "compute", ms: 250 })
  const sum = await system.ask<WorkerMessage, number>(worker, (replyTo) => ({ kind: "get", replyTo }), 100_000)
  t.deepEqual(sum, { ok: true, value: 1 })
})
