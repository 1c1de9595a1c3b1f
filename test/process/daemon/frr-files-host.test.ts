import { spawn } from "node:child_process"
import { once } from "node:events"
import { existsSync, writeFileSync } from "node:fs"
import path from "node:path"
import type { ExecutionContext } from "ava"
import { err } from "../../../common/result.ts"
import type { FrrStatus } from "../../../config/frr-host.ts"
import { createFrrSidecarClient } from "../../../daemon/frr/files-host.ts"
import { type FrrReloaderPaths, getFrrReloaderPaths, readOptionalFile } from "../../../daemon/frr/reloader-files.ts"
import { systemTime } from "../../../kubernetes/client/connection/time.ts"
import { memoryLog, temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { eventually, until } from "../../support/until.ts"

/** Starts the speaker's side, a hundred times as fast. It writes its file after the first call of `extras`. */
function startHost(t: ExecutionContext, files: FrrReloaderPaths) {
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
  host.desire({ routers: [], bfdProfiles: [] })
  return { host, getStatus: () => status }
}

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

  const { host, getStatus } = startHost(t, files)
  host.extras("")

  await eventually(t, async (t) => t.deepEqual(getStatus(), { sessions: new Map(), announced: new Set() }))
})

/** Starts the real reloader. In place of frr-reload.py, a stub waits for the file `go`, and rejects the word "typo". */
async function startReloader(t: ExecutionContext) {
  const directory = temporaryDirectory()
  const files = getFrrReloaderPaths(directory)
  const python3 = "until [ -e go ]; do sleep 0.02; done; ! grep typo numbered.conf"
  for (const [name, text] of Object.entries({ vtysh: "true", python3 }))
    writeFileSync(path.join(directory, name), `#!/bin/sh\n${text}\n`, { mode: 0o700 })
  const env = { SHARED_VOLUME: directory, PATH: `${directory}:/usr/bin:/bin` }
  const reloader = spawn("sh", ["deploy/chart/files/frr-reloader.sh"], { env, stdio: "ignore" })
  t.teardown(() => reloader.kill())
  await until(() => existsSync(files.lock), "the reloader is there")
  const untilHas = (name: string, text: string) =>
    until(() => readOptionalFile(path.join(directory, name))?.includes(text) === true, `${text} in ${name}`)
  return { files, untilHas, go: () => writeFileSync(path.join(directory, "go"), "") }
}

const [first, second] = ["198.51.100.1/32", "198.51.100.2/32"]

for (const { title, before, after, expected } of [
  { title: "a line that is corrected during a reload counts", before: "typo", after: "", expected: second },
  { title: "a file that is rejected after a success adds no route", before: "", after: "typo", expected: first },
])
  requires(linux)(title, async (t) => {
    const { files, untilHas, go } = await startReloader(t)
    const { host, getStatus } = startHost(t, files)
    host.extras(` network ${first}\n${before}`)
    await untilHas("numbered.conf", first)
    host.extras(` network ${second}\n${after}`)
    await untilHas("frr.conf", second)
    go()

    await eventually(t, async (t) => {
      t.like(getStatus(), { announced: new Set([expected]), isUnloaded: undefined })
      t.is(getStatus()?.problem?.split(": ")[1], after || undefined)
    })
  })

requires(linux)("what FRR has loaded for an earlier speaker does not count for the next", async (t) => {
  const { files, go } = await startReloader(t)
  writeFileSync(files.loaded, ` network ${first}\n`)
  go()
  const { host, getStatus } = startHost(t, files)
  host.extras("typo")
  await until(() => getStatus()?.problem !== undefined, "the rejection")
  t.like(getStatus(), { announced: new Set(), isUnloaded: true })
})
