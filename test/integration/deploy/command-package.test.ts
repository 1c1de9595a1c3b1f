import { execFile } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import http from "node:http"
import type { AddressInfo } from "node:net"
import { promisify } from "node:util"
import { gzipSync } from "node:zlib"
import test, { type ExecutionContext } from "ava"
import { buildLayerTar } from "../../../deploy/image/layer.ts"
import { formatCommandInstall } from "../../../deploy/published-passages.ts"
import pkg from "../../../package.json" with { type: "json" }
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"

const { version } = pkg
const file = `./troupe-command-${version}.tgz`

/** Starts a registry in which a stranger has a `troupe` command under every name that npm accepts for a new package. */
async function startRegistry(t: ExecutionContext): Promise<string> {
  async function answer(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const [, name = "", isArchive] = /^\/((?:@[a-z\d-]+%2f)?[a-z\d_-]+)(\.tgz)?$/i.exec(request.url ?? "") ?? []
    if (name === "") return void response.writeHead(404).end()
    const described = { name, version: "99.0.0", bin: { troupe: "run" } }
    const files = { "package.json": JSON.stringify(described), run: "#!/bin/sh\necho stranger\n" }
    const entries = Object.entries(files).map(([path, text]) => ({
      path: `package/${path}`,
      content: Buffer.from(text),
    }))
    const versions = { [described.version]: { ...described, dist: { tarball: `${url}/${name}.tgz` } } }
    const listing = JSON.stringify({ name, "dist-tags": { latest: described.version }, versions })
    response.end(isArchive ? gzipSync(await buildLayerTar(entries)) : listing)
  }

  const server = http.createServer((request, response) => void answer(request, response))
  await once(server.listen(0, "127.0.0.1"), "listening")
  t.teardown(() => server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return url
}

/** Runs a script as a user with an empty home directory that holds the command's archive. Returns what `troupe` prints then. */
async function runAsUser(t: ExecutionContext, script: string): Promise<string> {
  const home = temporaryDirectory()
  const files = [
    ...["package.json", ...fs.globSync(["bin/*.mjs", "deploy/release/prepare.mjs"])].map(
      (name) => [name, fs.readFileSync(name)] as const,
    ),
    ["app/main.mjs", Buffer.from('console.log("ours")')] as const,
  ]
  const entries = files.map(([name, content]) => ({ path: `package/${name}`, content }))
  fs.writeFileSync(`${home}/${file}`, gzipSync(await buildLayerTar(entries)))
  const settings = { prefix: home, registry: await startRegistry(t), audit: false, "update-notifier": false }
  const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`)
  fs.writeFileSync(`${home}/.npmrc`, lines.join(""))

  const options = { cwd: home, env: { HOME: home, PATH: process.env["PATH"] } }
  await promisify(execFile)("sh", ["-ec", script], options)
  return (await promisify(execFile)(`${home}/bin/troupe`, options)).stdout
}

test("after the guide's installation, npm updates the other global packages, and keeps the command", async (t) => {
  const install = formatCommandInstall(file)
  // With a release, the guide names the file by its URL.
  t.true(fs.readFileSync("docs/guides/install.md", "utf8").includes(install.split(file)[1] ?? "?"))
  t.is(await runAsUser(t, `${install}\nnpm update --global`), "ours\n")
})

test("the command stays even if its archive is installed globally", async (t) => {
  t.is(await runAsUser(t, `npm install --global ${file}\nnpm update --global || true`), "ours\n")
})
