import { execFile } from "node:child_process"
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import test from "ava"
import { fetchActorTree, fetchRootActors } from "../../../../command/admin/connect/debug-client.ts"
import { createActorsHandler } from "../../../../daemon/http/debug.ts"
import { serveHttp } from "../../../../daemon/http/serve.ts"
import { type Inside, scripted, settled, start } from "../../../support/supervision/harness.ts"

const main = fileURLToPath(new URL("../../../../command/cli/main.ts", import.meta.url))

test("troupe actors lists the topics of a daemon, if it reports any", async (t) => {
  const { system } = start()
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-actors-"))
  const socket = path.join(directory, "debug.sock")
  const server = await serveHttp({ socket }, [createActorsHandler(system)])
  if (!server.ok) return t.fail(server.error)
  t.teardown(async () => {
    await Promise.all([server.value.close(), system.stop()])
    fs.rmSync(directory, { recursive: true })
  })
  const run = async (...args: readonly string[]) =>
    (await promisify(execFile)(process.execPath, [main, "actors", `--socket=${socket}`, ...args])).stdout
  const spawn = (id: string, start: Inside) => system.spawn({ id, actor: scripted({ start }), config: undefined })

  t.regex(await run(), /undeliverable messages\n+$/)

  spawn("a", (context) => context.publish<Inside>({ name: "routes" }, () => {}))
  spawn("b", (context) => context.subscribe({ name: "routes" }))
  spawn("c", (context) => {
    for (const name of ["routes", "keys"]) context.subscribe({ name })
  })
  await settled()
  t.regex(await run(), /^TOPIC +PUBLISHER +SUBSCRIBERS\nkeys +- +\/c\nroutes +\/a +\/b, \/c$/m)
  const topics = [
    { name: "keys", subscribers: ["/c"] },
    { name: "routes", publisher: "/a", subscribers: ["/b", "/c"] },
  ]
  t.like(Object.values(JSON.parse(await run("--output=json")) as object), [{ topics }])
})

test("a daemon that is asked for its version does not send an actor for each Service", async (t) => {
  const { system } = start()
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-actors-"))
  const socket = path.join(directory, "debug.sock")
  const server = await serveHttp({ socket }, [createActorsHandler(system)])
  if (!server.ok) return t.fail(server.error)
  t.teardown(async () => {
    await Promise.all([server.value.close(), system.stop()])
    fs.rmSync(directory, { recursive: true })
  })
  const spawnChild: Inside = (context) => void context.spawn({ id: "web", actor: scripted({}), config: undefined })
  system.spawn({ id: "speaker", actor: scripted({ start: spawnChild }), config: undefined })
  await settled()

  t.is((await fetchActorTree(socket)).tree.children[0]?.children.length, 1)
  const { children } = (await fetchRootActors(socket)).tree
  t.deepEqual(
    children.map((root) => [root.path, root.children]),
    [["/speaker", []]],
  )
})
