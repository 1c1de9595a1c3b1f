import { spawn } from "node:child_process"
import { once } from "node:events"
import { writeFileSync } from "node:fs"
import { err } from "../../../common/result.ts"
import type { FrrStatus } from "../../../config/frr-host.ts"
import { createFrrSidecarClient } from "../../../daemon/frr/files-host.ts"
import { getFrrReloaderPaths } from "../../../daemon/frr/reloader-files.ts"
import { systemTime } from "../../../kubernetes/client/connection/time.ts"
import { memoryLog, temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { eventually } from "../../support/until.ts"

requires(linux)("a reloader that has lost a signal gets another one", async (t) => {
  const files = getFrrReloaderPaths(temporaryDirectory())
  const forgetful = `let signals = 0
    process.on("SIGHUP", () => ++signals === 2 && fs.writeFileSync(process.argv[1], "1 success"))
    console.log("frr-reloader")
    process.stdin.resume()`
  const reloader = spawn(process.execPath, ["--eval", forgetful, files.status])
  t.teardown(() => reloader.kill())
  await once(reloader.stdout, "data")
  writeFileSync(files.pid, String(reloader.pid))

  const host = createFrrSidecarClient({
    files,
    hostname: "node-a",
    logLevel: "informational",
    debounceMs: 0,
    query: async () => err("no FRR runs"),
    log: memoryLog(),
    time: { ...systemTime, after: (ms, work) => systemTime.after(ms / 100, work) },
  })
  t.teardown(() => host.stop())
  let status: FrrStatus | undefined
  host.follow((seen) => (status = seen))
  host.extras("")
  host.desire({ routers: [], bfdProfiles: [] })

  await eventually(t, async (t) => t.deepEqual(status, { sessions: new Map(), announced: new Set() }))
})
