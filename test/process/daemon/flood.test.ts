// Clients that send many or large requests, or that do not read the responses.
import { execFileSync } from "node:child_process"
import { subscribe } from "node:diagnostics_channel"
import { once } from "node:events"
import type { IncomingMessage } from "node:http"
import net from "node:net"
import { Duplex } from "node:stream"
import { text } from "node:stream/consumers"
import tls from "node:tls"
import test from "ava"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { type RequestHead, serveHttp, textResponse } from "../../../daemon/http/serve.ts"
import { issueSelfSigned } from "../../../kubernetes/certificates/issue.ts"
import { until } from "../../support/until.ts"

const host = "127.0.0.1"
const secure = { settings: { minVersion: "TLSv1.3" }, pair: await issueSelfSigned(Date.now()) } as const
/** Node's HTTP/1 parser accepts each of these versions in a request line. */
const versions = ["1.1", "1.0", "0.9", "2.0"]
let parsedRequests = 0
let parsedParts = 0
let onPart: (request: IncomingMessage) => void = () => undefined
subscribe("http.server.request.start", (message) => {
  parsedRequests++
  // Node's parser reads this field once for each part of a body.
  const { request } = message as { readonly request: IncomingMessage }
  Object.defineProperty(request, "_dumped", { get: () => (parsedParts++, onPart(request), false), set() {} })
})

for (const [name, options] of Object.entries({ HTTP: undefined, HTTPS: secure }))
  test.serial(`${name}: of 4,000 pipelined requests three are parsed, and the connection is closed`, async (t) => {
    const served = await serveHttp(omitUndefined({ host, port: 0, tls: options }), [() => textResponse("ok")])
    if (!served.ok) throw new Error(served.error)
    const { port, close, refused } = served.value
    t.teardown(close)
    const heads = [
      ...versions.map((version) => `HTTP/${version}\r\nhost: x\r\nconnection: keep-alive\r\n`),
      "HTTP/1.1\r\n",
      "HTTP/1.1\r\nhost: x\r\nexpect: other\r\n",
      "HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\n",
    ]
    for (const head of heads) {
      parsedRequests = 0
      const socket = options ? tls.connect({ host, port, rejectUnauthorized: false }) : net.connect({ host, port })
      socket.on("error", () => undefined).resume()
      socket.write(`GET /metrics ${head}\r\n`.repeat(4_000))
      await until(() => socket.closed || parsedRequests > 3)
      t.is(parsedRequests, 3, head)
    }
    t.is(refused().get("pipelining"), heads.length)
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
    for (const version of versions) {
      parsedParts = 0
      const socket = options ? tls.connect({ host, port, rejectUnauthorized: false }) : net.connect({ host, port })
      socket.on("error", () => undefined).resume()
      socket.write(
        `POST / HTTP/${version}\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n${"1\r\nx\r\n".repeat(500_000)}`,
      )
      await until(() => socket.closed)
      t.true(parsedParts < 5, `HTTP/${version}: ${parsedParts} chunks`)
    }
    t.is(refused().get("headers"), versions.length)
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

/** Completes a TLS handshake. Returns the TCP connection, and unsent bytes for it: one record for each text. */
async function prepareRecords(port: number, texts: readonly string[]): Promise<{ socket: net.Socket; bytes: Buffer }> {
  const socket = net.connect({ host, port }).on("error", () => undefined)
  let forward = (bytes: Buffer): unknown => socket.write(bytes)
  const wire = new Duplex({ read() {}, write: (bytes: Buffer, _, done) => (forward(bytes), done()) })
  socket.on("data", (bytes) => wire.push(bytes))
  const client = tls.connect({ socket: wire, rejectUnauthorized: false }).on("error", () => undefined)
  await once(client, "session")

  const records: Buffer[] = []
  forward = (bytes) => records.push(bytes)
  for (const text of texts) await new Promise((written) => client.write(text, written))
  return { socket, bytes: Buffer.concat(records) }
}

test.serial("bodies in TLS records of one byte do not pile up while other requests wait", async (t) => {
  const bodies = { limitBytes: 1_000_000, budgetBytes: 1_000_000 }
  const served = await serveHttp({ host, port: 0, tls: secure, bodies }, [() => textResponse("ok")])
  if (!served.ok) throw new Error(served.error)
  const { port, close, refused } = served.value
  t.teardown(close)
  const texts = ["POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 1000000\r\n\r\n", ...Array<string>(300).fill("x")]
  const clients = await Promise.all(Array.from({ length: 10 }, () => prepareRecords(port, texts)))

  const requests = new Set<IncomingMessage>()
  let mostHeld = 0
  onPart = (request) => {
    const open = [...requests.add(request)].filter(({ destroyed }) => !destroyed)
    mostHeld = Math.max(mostHeld, open.filter(({ readableLength }) => readableLength > 0).length)
  }
  t.teardown(() => void (onPart = () => undefined))
  for (const { socket, bytes } of clients) socket.write(bytes)
  await until(() => refused().get("bodies") === clients.length)
  t.is(requests.size, clients.length)
  t.true(mostHeld <= 1, `${mostHeld} requests held unread parts at once`)
})

test.serial("a request with very many headers or parameters is refused, but a long URL is not", async (t) => {
  const served = await serveHttp({ host, port: 0 }, [() => textResponse("ok")])
  if (!served.ok) throw new Error(served.error)
  const { port, close, refused } = served.value
  t.teardown(close)
  async function getStatus(query: string, headerCount: number): Promise<string | undefined> {
    const socket = net.connect({ host, port })
    socket.write(`GET /?${query} HTTP/1.1\r\nconnection: close\r\n${"a: b\r\n".repeat(headerCount)}\r\n`)
    return (await text(socket)).split(" ")[1]
  }

  t.is(await getStatus(`subject=${"a".repeat(253)}&`.repeat(50), 50), "200")
  t.is(await getStatus("a&".repeat(200), 0), "400")
  t.is(await getStatus("", 100), "431")
  t.is(refused().get("headers"), 2)
  t.is(await getStatus("", 200), "431")
})

test.serial("a connection that is reset before it is accepted, and so has no address, is not served", async (t) => {
  const seen: RequestHead[] = []
  const served = await serveHttp({ host, port: 0 }, [(request) => (seen.push(request), textResponse("ok"))])
  if (!served.ok) throw new Error(served.error)
  const { port, close } = served.value
  t.teardown(close)

  // This process is blocked meanwhile, so it accepts the connection only after the reset.
  const client = `const socket = net.connect(${port}, "${host}", () => socket.write("GET / HTTP/1.1\\r\\n\\r\\n", () => socket.resetAndDestroy()))`
  execFileSync(process.execPath, ["--eval", client])
  await fetch(`http://${host}:${port}`)
  t.deepEqual(
    seen.map(({ source }) => source),
    [host],
  )
})

test.serial("a request keeps its address although the client resets its TLS connection at once", async (t) => {
  const sources = new Set<RequestHead["source"]>()
  const served = await serveHttp({ host, port: 0, tls: secure }, [
    ({ source }) => (sources.add(source), textResponse("ok")),
  ])
  if (!served.ok) throw new Error(served.error)
  const { port, close } = served.value
  t.teardown(close)
  const request = "GET / HTTP/1.1\r\nconnection: close\r\n\r\n"

  const { socket, bytes } = await prepareRecords(port, [request])
  socket.write(bytes)
  socket.resetAndDestroy()
  // Some kernels discard the first request, so the test waits for a second one.
  const honest = tls.connect({ host, port, rejectUnauthorized: false })
  honest.write(request)
  await text(honest)
  t.deepEqual([...sources], [host])
})

for (const [name, missingBytes] of Object.entries({ complete: 0, abandoned: 1 }))
  test.serial(`${name} bodies do not pile up outside the heap`, async (t) => {
    const body = Buffer.alloc(2 * 2 ** 20, " ")
    const bodies = { limitBytes: body.length, budgetBytes: body.length }
    const served = await serveHttp({ host, port: 0, bodies }, [() => textResponse("ok")])
    if (!served.ok) throw new Error(served.error)
    const { port, close } = served.value
    t.teardown(close)

    const samples: number[] = []
    for (const version of versions.flatMap((version) => Array<string>(25).fill(version))) {
      const socket = net.connect({ host, port }).resume()
      socket.write(`POST / HTTP/${version}\r\nhost: x\r\ncontent-length: ${body.length}\r\n\r\n`)
      socket.end(body.subarray(missingBytes))
      await once(socket, "close")
      samples.push(process.memoryUsage().external)
    }

    // The garbage of earlier tests can go at any time, so each sample is compared with the lowest before it.
    const growth = Math.max(...samples.map((bytes, i) => bytes - Math.min(...samples.slice(0, i + 1))))
    t.true(growth < 4 * body.length, `${growth} bytes`)
  })

test.serial("a body arrives intact, although its parts end within characters", async (t) => {
  const body = "€".repeat(300_000)
  const bodies = { limitBytes: 1_000_000, budgetBytes: 1_000_000 }
  const served = await serveHttp({ host, port: 0, bodies }, [(request) => textResponse(request.body)])
  if (!served.ok) throw new Error(served.error)
  t.teardown(served.value.close)

  const response = await fetch(`http://${host}:${served.value.port}`, { method: "POST", body })
  t.true((await response.text()) === `${body}\n`)
})
