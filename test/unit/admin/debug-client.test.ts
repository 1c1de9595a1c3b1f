// The debug client against HTTP servers that reject a request, or fail in the middle of a response.
import { once } from "node:events"
import http from "node:http"
import net from "node:net"
import test, { type ExecutionContext } from "ava"
import { fetchHistory, fetchActorTree, RateLimitError } from "../../../admin/connect/debug-client.ts"
import { UserError } from "../../../common/user-error.ts"

/** Starts a server, and returns a port-forwarded endpoint for it. Such a connection has no socket timeout. */
async function serve(t: ExecutionContext, respond: (response: http.ServerResponse) => void) {
  const server = http.createServer((_request, response) => respond(response)).listen(0, "127.0.0.1")
  t.teardown(() => server.close().closeAllConnections())
  await once(server, "listening")
  const { port } = server.address() as net.AddressInfo
  return { name: "node-1", connect: () => Promise.resolve(net.connect(port, "127.0.0.1")) }
}

test("only status 429 gives a RateLimitError", async (t) => {
  const limited = await serve(t, (response) => response.writeHead(429).end("slow down\n"))
  await t.throwsAsync(fetchActorTree(limited), { instanceOf: RateLimitError, message: "slow down" })
  const forbidden = await serve(t, (response) => response.writeHead(403).end())
  const error = await t.throwsAsync(fetchActorTree(forbidden), { instanceOf: UserError, message: "HTTP 403" })
  t.false(error instanceof RateLimitError)
})

test("a connection that closes in the middle of a response gives an error", async (t) => {
  const endpoint = await serve(t, (response) => response.write("{", () => response.destroy()))
  await t.throwsAsync(fetchActorTree(endpoint), { instanceOf: UserError, message: /^no response from node-1: / })
})

test("a response that stalls times out", async (t) => {
  const endpoint = await serve(t, (response) => response.write("{"))
  await t.throwsAsync(fetchActorTree(endpoint), { instanceOf: UserError, message: /the request timed out$/ })
})

test("the history of a daemon whose clock is behind is asked for in that daemon's time", async (t) => {
  const getNowMs = () => Date.now() - 86_400_000
  const entries = [{ type: "stopped", atMs: getNowMs() }]
  const server = http.createServer(({ url = "" }, response) => {
    const sinceMs = Number(new URL(url, "http://localhost").searchParams.get("since"))
    response.end(JSON.stringify({ nowMs: getNowMs(), entries: entries.filter(({ atMs }) => atMs >= sinceMs) }))
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  t.teardown(() => void server.close())
  const at = { host: "127.0.0.1", port: (server.address() as net.AddressInfo).port }
  t.is((await fetchHistory(at, { subjects: [], sinceMs: Date.now() - 3_600_000 })).history.entries.length, 1)
})
