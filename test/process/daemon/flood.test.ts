// Clients that send requests without reading the responses.
import { subscribe } from "node:diagnostics_channel"
import type { IncomingMessage } from "node:http"
import net from "node:net"
import tls from "node:tls"
import test from "ava"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { serveHttp, textResponse } from "../../../daemon/http/serve.ts"
import { issueSelfSigned } from "../../../kubernetes/certificates/issue.ts"
import { until } from "../../support/until.ts"

const host = "127.0.0.1"
const secure = { settings: { minVersion: "TLSv1.3" }, pair: await issueSelfSigned(Date.now()) } as const
let parsedRequests = 0
let parsedParts = 0
subscribe("http.server.request.start", (message) => {
  parsedRequests++
  // Node's parser reads this field once for each part of a body.
  const { request } = message as { readonly request: IncomingMessage }
  Object.defineProperty(request, "_dumped", { get: () => (parsedParts++, false), set() {} })
})

for (const [name, options] of Object.entries({
  HTTP: undefined,
  HTTPS: secure,
  "HTTPS with HTTP/2": { ...secure, http2: true },
}))
  test.serial(`${name}: of 4,000 pipelined requests three are parsed, and the connection is closed`, async (t) => {
    const served = await serveHttp(omitUndefined({ host, port: 0, tls: options }), [() => textResponse("ok")])
    if (!served.ok) throw new Error(served.error)
    const { port, close, refused } = served.value
    t.teardown(close)
    for (const headers of ["host: x\r\n", "", "host: x\r\nexpect: other\r\n", "host: x\r\nexpect: 100-continue\r\n"]) {
      parsedRequests = 0
      const socket = options ? tls.connect({ host, port, rejectUnauthorized: false }) : net.connect({ host, port })
      socket.on("error", () => undefined).resume()
      socket.write(`GET /metrics HTTP/1.1\r\n${headers}\r\n`.repeat(4_000))
      await until(() => socket.closed || parsedRequests > 3)
      t.is(parsedRequests, 3, headers)
    }
    t.is(refused().get("pipelining"), 4)
  })

test.serial("unread responses share a budget, and a client that reads is still served", async (t) => {
  const bytes = new Uint8Array(12 * 1024 * 1024)
  let handled = 0
  const served = await serveHttp({ host, port: 0 }, [() => ({ status: 200, body: String(handled++), bytes })])
  if (!served.ok) throw new Error(served.error)
  const { port, close, refused } = served.value
  t.teardown(close)
  for (let i = 0; i < 10; i++) {
    const socket = net.connect({ host, port }).on("error", () => undefined)
    t.teardown(() => void socket.destroy())
    socket.write("GET / HTTP/1.1\r\nhost: x\r\n\r\n")
  }
  await until(() => handled === 10)
  t.is(refused().get("requests"), 8)
  t.is((await (await fetch(`http://${host}:${port}`)).arrayBuffer()).byteLength, bytes.length)
})

for (const [name, options] of Object.entries({ HTTP: undefined, HTTPS: secure }))
  test.serial(`${name}: a refused body in 500,000 chunks is not parsed`, async (t) => {
    const served = await serveHttp(omitUndefined({ host, port: 0, tls: options }), [() => textResponse("ok")])
    if (!served.ok) throw new Error(served.error)
    const { port, close, refused } = served.value
    t.teardown(close)
    parsedParts = 0
    const socket = options ? tls.connect({ host, port, rejectUnauthorized: false }) : net.connect({ host, port })
    socket.on("error", () => undefined).resume()
    socket.write(`POST / HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n${"1\r\nx\r\n".repeat(500_000)}`)
    await until(() => socket.closed)
    t.is(refused().get("headers"), 1)
    t.true(parsedParts < 5, `${parsedParts} chunks`)
  })

test.serial("an accepted body in TLS records of one byte is dropped", async (t) => {
  const bodies = { limitBytes: 1_000_000, budgetBytes: 1_000_000 }
  const served = await serveHttp({ host, port: 0, tls: secure, bodies }, [() => textResponse("ok")])
  if (!served.ok) throw new Error(served.error)
  const { port, close, refused } = served.value
  t.teardown(close)
  const socket = tls.connect({ host, port, rejectUnauthorized: false })
  socket.on("error", () => undefined).resume()
  const write = (text: string) => new Promise((written) => socket.write(text, written))
  await write("POST / HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: 1000\r\n\r\n")
  for (let i = 0; i < 1000 && !socket.closed; i++) await write("x")
  await until(() => socket.closed)
  t.is(refused().get("bodies"), 1)
})
