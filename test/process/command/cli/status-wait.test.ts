import { execFile } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import http from "node:http"
import os from "node:os"
import path from "node:path"
import test, { type ExecutionContext } from "ava"
import { childEnvironment } from "../../../support/child-environment.ts"
import { speaker } from "../../../support/speaker/harness.ts"

/** Runs `troupe status --wait` against a speaker that replies only to the requests that `isAnswered` selects, from 1. */
async function runWait(t: ExecutionContext, isAnswered: (request: number) => boolean, ...args: readonly string[]) {
  const it = await speaker({ gossip: "off" })
  const healthy = JSON.stringify(await it.status())
  await it.system.stop()
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-wait-"))
  t.teardown(() => fs.rmSync(directory, { recursive: true }))
  const socket = path.join(directory, "speaker.sock")
  let requests = 0
  const server = http.createServer(({ url = "" }, response) => {
    response.end(url.startsWith("/debug/status") && isAnswered(++requests) ? healthy : "null")
  })
  t.teardown(() => server.close().closeAllConnections())
  await once(server.listen(socket), "listening")
  const command = ["command/cli/main.ts", "status", ...args, "--wait", "--socket", socket]
  return new Promise<{ code: unknown; text: string }>((resolve) =>
    execFile(process.execPath, command, { env: childEnvironment }, (failure, out, error) =>
      resolve({ code: failure?.code ?? 0, text: out + error }),
    ),
  )
}

test("status --wait succeeds with the first healthy reading, whatever follows", async (t) => {
  const { code, text } = await runWait(t, (request) => request === 2)
  t.is(code, 0, text)
})

test("status bgp --wait waits for health, and not for a peer that does not exist", async (t) => {
  const { code, text } = await runWait(t, (request) => request === 2 || request === 3, "bgp", "typo", "--timeout=30s")
  t.is(code, 1)
  t.regex(text, /No BGP session to peer typo/)
})

test("status --wait reports what is wrong when the time is up", async (t) => {
  const { code, text } = await runWait(t, () => false, "--timeout=1s")
  t.is(code, 1)
  t.regex(text, /did not respond in time/)
})
