// Tests the script that reloads frr.conf, with a stub in place of frr-reload.py.
import { spawn } from "node:child_process"
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import type { ExecutionContext } from "ava"
import {
  getFrrReloaderPaths,
  readOptionalFile,
  readReloadStatus,
  writeFrrConfiguration,
} from "../../../../daemon/frr/reloader-files.ts"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"
import { linux } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"

const test = requires(linux)

const script = fileURLToPath(new URL("../../../../deploy/chart/files/frr-reloader.sh", import.meta.url))

/** Starts the reloader in `shell`. `stubs` are shell scripts by the name of the program that they replace. */
async function startReloader(t: ExecutionContext, shell: string, stubs: Readonly<Record<string, string>>) {
  const directory = temporaryDirectory()
  const files = getFrrReloaderPaths(directory)
  for (const [name, text] of Object.entries({ vtysh: "true", ...stubs }))
    writeFileSync(path.join(directory, name), `#!/bin/sh\n${text}\n`, { mode: 0o700 })
  writeFileSync(files.configuration, "router bgp 64500\n")
  const env = { ...process.env, SHARED_VOLUME: directory, PATH: `${directory}:${process.env["PATH"]}` }
  const reloader = spawn(shell, shell === "busybox" ? ["sh", script] : [script], { env })
  t.teardown(() => reloader.kill("SIGTERM"))
  let output = ""
  reloader.stdout.on("data", (data: Buffer) => (output += data.toString()))
  await until(() => existsSync(files.lock), "the reloader is there")
  return {
    files,
    signal: () => reloader.kill("SIGHUP"),
    outcomes: () => [...(output.match(/successfully|Failed/g) ?? [])],
    read: (name: string) => readOptionalFile(path.join(directory, name)),
    create: (name: string) => writeFileSync(path.join(directory, name), ""),
  }
}

test("if the lines cannot be numbered, FRR keeps its configuration and the error is reported", async (t) => {
  const stubs = { awk: "echo 'awk: no space left on device' >&2; exit 2", python3: "touch reloaded" }
  const { files, signal, outcomes, read } = await startReloader(t, "sh", stubs)
  signal()
  await until(() => outcomes().length > 0, "an outcome")
  t.is(readReloadStatus(files.status)?.outcome, "failure")
  t.regex(read("last-error") ?? "", /no space left/)
  t.is(read("reloaded"), undefined)
})

for (const shell of ["dash", "busybox"])
  requires(linux, shell)(`${shell}: signals during a reload cause one more, and no false rejection`, async (t) => {
    // Each of the first three runs is interrupted by three signals.
    const python3 = `echo >>runs; [ $(wc -l <runs) -gt 3 ] || for i in 1 2 3; do kill -HUP $(cat reloader.pid); sleep 0.05; done`
    const { signal, outcomes, read } = await startReloader(t, shell, { python3 })
    signal()
    await until(() => outcomes().length >= 4, "four outcomes")
    t.deepEqual(outcomes(), ["successfully", "successfully", "successfully", "successfully"])
    t.is(read("runs")?.length, 4)
  })

test("a reload waits until bgpd answers", async (t) => {
  const stubs = { vtysh: "[ -e started ] || { touch asked; exit 1; }", python3: "[ -e started ]" }
  const { signal, outcomes, read, create } = await startReloader(t, "sh", stubs)
  signal()
  await until(() => read("asked") !== undefined || outcomes().length > 0, "a first attempt")
  create("started")
  await until(() => outcomes().length > 0, "an outcome")
  t.deepEqual(outcomes(), ["successfully"])
})

test("a reload that has opened frr.conf reads all of it, while the speaker writes the next one", (t) => {
  const file = getFrrReloaderPaths(temporaryDirectory()).configuration
  writeFrrConfiguration(file, "first")
  const reading = openSync(file, "r")
  t.teardown(() => closeSync(reading))
  writeFrrConfiguration(file, "second")
  t.deepEqual([readFileSync(reading, "utf8"), readFileSync(file, "utf8")], ["first", "second"])
})
