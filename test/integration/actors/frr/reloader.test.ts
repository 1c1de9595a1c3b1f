// Tests the script that reloads frr.conf, with a stub in place of frr-reload.py.
import { spawn } from "node:child_process"
import { existsSync, readFileSync, writeFileSync } from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { getFrrReloaderPaths, readReloadStatus } from "../../../../daemon/frr/reloader-files.ts"
import { temporaryDirectory, until } from "../../../support/kubernetes/client/fake-api.ts"
import { linux } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"

const test = requires(linux, "bash")

const script = fileURLToPath(new URL("../../../../daemon/frr/frr-reloader.sh", import.meta.url))

test("if the lines cannot be numbered, FRR keeps its configuration and the error is reported", async (t) => {
  const directory = temporaryDirectory()
  const files = getFrrReloaderPaths(directory)
  const put = (name: string, text: string) =>
    writeFileSync(path.join(directory, name), `#!/bin/sh\n${text}\n`, { mode: 0o700 })
  put("awk", "echo 'awk: no space left on device' >&2; exit 2")
  put("python3", "touch reloaded")
  writeFileSync(files.configuration, "router bgp 64500\n")
  const env = { ...process.env, SHARED_VOLUME: directory, PATH: `${directory}:${process.env["PATH"]}` }
  const reloader = spawn(script, { env, stdio: "ignore" })
  t.teardown(() => reloader.kill("SIGTERM"))
  await until(() => existsSync(files.lock), "the reloader is there")
  reloader.kill("SIGHUP")
  const outcome = () => readReloadStatus(files.status)?.outcome ?? "unreadable"
  await until(() => outcome() !== "unreadable", "an outcome")
  t.is(outcome(), "failure")
  t.regex(readFileSync(files.lastError, "utf8"), /no space left/)
  t.false(existsSync(path.join(directory, "reloaded")))
})
