// A stage of the gate: tests the project as it is once its repository is named. Needs a registry of npm, for the dependencies
// of the command. `release-nightly.ts` adds a cluster.
import assert from "node:assert/strict"
import { once } from "node:events"
import fs from "node:fs"
import http from "node:http"
import type { AddressInfo } from "node:net"
import { createNamedCopy, findInCopy, findInstalls, named, runScript } from "./named-copy.ts"

const work = await createNamedCopy()

// These tests read the pages, the chart and the workflows. The nightly run would find another that has begun to.
const readers = ["unit/docs", "unit/deploy", "process/docs", "integration/deploy/manifests.test.ts"]
const tests = process.env["TROUPE_TEST_NIGHTLY"]
  ? "npm test; npm test -- test/integration/deploy"
  : `npm run check -- paths; npm test -- ${readers.map((name) => `test/${name}`).join(" ")}`
await runScript(tests, `${work}/copy`)

// npm treats a URL differently from a file, so the package comes from a server.
const server = http.createServer(({ url }, response) => {
  const file = `${work}/files${url}`
  if (fs.existsSync(file)) response.end(fs.readFileSync(file))
  else response.writeHead(404).end()
})
await once(server.listen(0, "127.0.0.1").unref(), "listening")
const files = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`

// npm must not find the checkout's own program, so the commands run in an empty folder, and without the variables of `npm test`.
const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("npm_"))
const env = {
  ...Object.fromEntries(inherited),
  npm_config_prefix: `${work}/npm`,
  npm_config_cache: `${work}/cache`,
  npm_config_yes: "true",
}
const directory = `${work}/empty`
fs.mkdirSync(directory)
const type = (command: string) => runScript(command.replaceAll(named.files, files), directory, env)

const starts = findInCopy(work, /npx /)
assert.notEqual(starts.length, 0, "No page starts the command with npx.")
for (const command of starts) await type(`${command} --help | grep '^Usage: troupe '`)

for (const command of findInstalls(work)) await type(command)
await type(`${work}/npm/bin/troupe version --client | grep -F ${named.version}`)
