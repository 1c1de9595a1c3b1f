import { spawnSync } from "node:child_process"
import fs from "node:fs"
import http from "node:http"
import os from "node:os"
import path from "node:path"
import test from "ava"
import { restrictToLocalClients } from "../../../daemon/http/debug.ts"
import { createHealthHandler } from "../../../daemon/http/health.ts"
import { type HttpHandler, serveHttp, textResponse } from "../../../daemon/http/serve.ts"
import { get } from "../../support/cli/get.ts"

const socket = path.join(fs.mkdtempSync(path.join(os.tmpdir(), "troupe-serve-")), "debug.sock")
test.after.always(() => fs.rmSync(path.dirname(socket), { recursive: true }))

test.serial("readiness gives a reason, and does not affect liveness", async (t) => {
  let reason: string | undefined = "waiting for the initial sync with the API server"
  const served = await serveHttp({ socket }, [createHealthHandler(() => reason)])
  if (!served.ok) return t.fail(served.error)
  const at = { socketPath: socket }
  t.like(await get(at, "/healthz"), { status: 200 })
  t.deepEqual(await get(at, "/readyz"), {
    status: 503,
    body: "not ready: waiting for the initial sync with the API server\n",
  })
  reason = undefined
  t.like(await get(at, "/readyz"), { status: 200 })
  t.like(await get(at, "/other"), { status: 404 })
  t.is(fs.statSync(socket).mode & 0o777, 0o600, "only its owner may connect")
  await served.value.close()
})

test.serial("a socket that a killed process left is taken over", async (t) => {
  const listenAndDie = 'net.createServer().listen(process.argv[1], () => process.kill(process.pid, "SIGKILL"))'
  spawnSync(process.execPath, ["-e", listenAndDie, socket])
  t.true(fs.statSync(socket).isSocket())
  const served = await serveHttp({ socket }, [() => textResponse("here")])
  if (!served.ok) return t.fail(served.error)
  t.like(await get({ socketPath: socket }, "/"), { body: "here\n" })
  await served.value.close()
})

test("an exception in a handler gives a 500 without details", async (t) => {
  const broken: HttpHandler = () => {
    throw new Error("secret detail")
  }
  const at = { socket: `${socket}.broken` }
  const served = await serveHttp(at, [broken])
  if (!served.ok) return t.fail(served.error)
  t.deepEqual(await get({ socketPath: at.socket }, "/"), { status: 500, body: "internal error\n" })
  await served.value.close()
})

test("local and remote clients are distinguished", async (t) => {
  const served = await serveHttp({ host: "0.0.0.0", port: 0 }, [
    ({ isLocal: local }) => textResponse(local ? "local" : "from elsewhere"),
  ])
  if (!served.ok) return t.fail(served.error)
  const { port, close } = served.value
  t.like(await get({ host: "127.0.0.1", port }, "/"), { body: "local\n" })
  const other = Object.values(os.networkInterfaces())
    .flat()
    .find((address) => address?.family === "IPv4" && !address.internal)?.address
  if (other === undefined) t.log("this host has no other address: asking from elsewhere is not tried")
  else t.like(await get({ host: other, port }, "/"), { body: "from elsewhere\n" })
  await close()
})

test("the error for a port in use names the port", async (t) => {
  const blocker = http.createServer().listen(0, "127.0.0.1")
  await new Promise((resolve) => blocker.once("listening", resolve))
  const { port } = blocker.address() as { port: number }
  const served = await serveHttp({ host: "127.0.0.1", port }, [])
  t.deepEqual(served, { ok: false, error: `cannot listen on 127.0.0.1:${port}: the address is in use` })
  blocker.close()
})

test.serial("a file or a socket in use at the socket's path is kept", async (t) => {
  const file = path.join(path.dirname(socket), "notes.txt")
  fs.writeFileSync(file, "mine")
  t.like(await serveHttp({ socket: file }, []), { ok: false })
  t.is(fs.readFileSync(file, "utf8"), "mine")

  const used = path.join(path.dirname(socket), "used.sock")
  const first = await serveHttp({ socket: used }, [() => textResponse("first")])
  if (!first.ok) return t.fail(first.error)
  t.teardown(() => first.value.close())
  t.like(await serveHttp({ socket: used }, []), { error: `cannot listen on ${used}: the address is in use` })
  t.like(await get({ socketPath: used }, "/"), { body: "first\n" })
})

test("a web page whose name points to the loopback address cannot read a debug path", async (t) => {
  const served = await serveHttp({ host: "127.0.0.1", port: 0 }, [restrictToLocalClients(() => textResponse("state"))])
  if (!served.ok) return t.fail(served.error)
  const { port, close } = served.value
  t.teardown(close)
  const ask = async (host: string) =>
    (await get({ host: "127.0.0.1", port, headers: { host } }, "/debug/status")).status
  for (const host of ["localhost", "localhost:17472", "127.0.0.1:17472", "[::1]:17472"])
    t.is(await ask(host), 200, host)
  for (const host of ["evil.example:17472", "localhost.evil.example", "127.0.0.1.evil.example"])
    t.is(await ask(host), 403, host)
})
