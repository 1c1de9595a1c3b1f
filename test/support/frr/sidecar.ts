import { spawn } from "node:child_process"
import { existsSync } from "node:fs"
import { type FrrSidecarClient, createFrrSidecarClient } from "../../../daemon/frr/files-host.ts"
import { type FrrReloaderPaths, getFrrReloaderPaths } from "../../../daemon/frr/reloader-files.ts"
import { queryFrr } from "../../../daemon/frr/vty.ts"
import { systemTime } from "../../../kubernetes/client/connection/time.ts"
import { defineFrrReloader } from "../../../lab/frr.ts"
import { memoryLog } from "../kubernetes/client/fake-api.ts"
import { until } from "../until.ts"
import type { Site } from "./network.ts"

export interface FrrSidecar {
  readonly host: FrrSidecarClient
  readonly files: FrrReloaderPaths
  /** Returns the log of the host and the reloader. */
  readonly output: () => string
  /** Stops the host and the reloader. FRR keeps running. */
  readonly stop: () => Promise<void>
}

/** Starts the speaker's FRR host and the reloader for the site's FRR, without any user configuration. */
export async function startFrrSidecar(site: Site): Promise<FrrSidecar> {
  const files = getFrrReloaderPaths(site.shared)
  const { command, args } = defineFrrReloader(site.shared, site.frrDirectory)
  const reloader = spawn(command, args, { stdio: ["ignore", "pipe", "inherit"] })
  const log = memoryLog()
  let output = ""
  reloader.stdout.on("data", (data: Buffer) => {
    output += data.toString()
  })
  await until(() => existsSync(files.lock), "the reloader is there")

  const host = createFrrSidecarClient({
    files,
    hostname: "node-a",
    logLevel: "informational",
    debounceMs: 100,
    query: (query) => queryFrr(site.frrDirectory, "bgpd", query),
    log,
    time: systemTime,
  })

  return {
    host,
    files,
    output: () => [output, ...log.lines].join("\n"),
    async stop() {
      host.stop()
      reloader.kill("SIGTERM")
      await until(() => !existsSync(files.pid), "the reloader takes its files away")
    },
  }
}
