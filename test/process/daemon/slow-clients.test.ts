// Slow and idle clients cannot exhaust a daemon's port.
import http from "node:http"
import { connect, type Socket } from "node:net"
import test, { type ExecutionContext } from "ava"
import { type HttpListenAddress, type HttpServer, serveHttp, textResponse } from "../../../daemon/http/serve.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { until } from "../../support/until.ts"

const host = "127.0.0.1"

async function opened(
  t: ExecutionContext,
  bodies?: Extract<HttpListenAddress, { port: number }>["bodies"],
): Promise<HttpServer> {
  const served = await serveHttp(omitUndefined({ host: "0.0.0.0", port: 0, bodies }), [
    ({ body }) => textResponse(String(body.length)),
  ])
  if (!served.ok) throw new Error(served.error)
  t.teardown(() => served.value.close())
  return served.value
}

/** Opens connections that send `sent` and then stay idle. */
async function openIdleClients(t: ExecutionContext, port: number, count: number, sent = "", localAddress = host) {
  const sockets: Socket[] = []
  for (let i = 0; i < count; i++) {
    const socket = connect({ host, port, localAddress })
    socket.on("error", () => undefined).resume()
    sockets.push(socket)
    await new Promise((resolve) => socket.once("connect", resolve))
    if (sent !== "") socket.write(sent)
  }
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
  })
  return sockets
}

function sendRequest(port: number, options: http.RequestOptions = {}, body = ""): Promise<number | string> {
  return new Promise((resolve) => {
    const request = http.request({ host, port, agent: false, ...options }, (response) => {
      response.resume()
      resolve(response.statusCode ?? 0)
    })
    request.on("error", ({ message }) => resolve(message))
    request.end(body)
  })
}

requires(linux).serial("idle connections do not block active clients, and one address is limited to 100", async (t) => {
  const server = await opened(t)
  for (let last = 1; last <= 7; last++) {
    await openIdleClients(t, server.port, 110, last % 2 === 0 ? "GET / HTTP/1.1\r\n" : "", `127.0.0.${last}`)
    t.is(await sendRequest(server.port), 200, `after ${last} addresses`)
    t.is(await sendRequest(server.port, { localAddress: "127.0.0.9" }), 200)
  }
  const refused = server.refused()
  const [ofSource = 0, ofAll = 0] = [refused.get("connections-of-source"), refused.get("connections")]
  t.true(ofSource >= 40 && ofSource + ofAll >= 7 * 110 - 500, `${ofSource} and ${ofAll}`)
})

test("a connection that sends no headers is closed after a few seconds", async (t) => {
  const server = await opened(t)
  const [socket] = await openIdleClients(t, server.port, 1, "GET / HTTP/1.1\r\n")
  await until(() => socket?.closed === true, "closed before Node's default of a minute", 30_000)
  t.pass()
})

test("incomplete bodies share a budget: the oldest is dropped, and a fast client is served", async (t) => {
  const mebibyte = 1024 * 1024
  const server = await opened(t, { limitBytes: mebibyte, budgetBytes: 2 * mebibyte })
  const almostFullBody = "x".repeat(mebibyte - 1)
  const slow = await openIdleClients(
    t,
    server.port,
    8,
    `POST / HTTP/1.1\r\nhost: x\r\ncontent-length: ${mebibyte}\r\n\r\n${almostFullBody}`,
  )
  await until(() => slow.filter(({ closed }) => closed).length === 6)
  t.is(await sendRequest(server.port, { method: "POST" }, "x".repeat(mebibyte)), 200)
  t.is(server.refused().get("bodies"), 7)
})

test("a request is rejected on its headers before its body arrives", async (t) => {
  const refuse = ({ path }: { readonly path: string }) =>
    path === "/there" ? undefined : textResponse("not there", 404)
  const server = await opened(t, { limitBytes: 1000, budgetBytes: 1000, refuse })
  const answered = async (head: string) => {
    const [socket] = await openIdleClients(t, server.port, 1, `POST ${head}\r\n\r\n`)
    let answer = ""
    socket?.on("data", (data) => {
      answer += String(data)
    })
    await until(() => answer.includes("\r\n"))
    return answer.split(" ")[1]
  }
  t.is(await answered("/elsewhere HTTP/1.1\r\nhost: x\r\ncontent-length: 1000"), "404")
  t.is(await answered("/there HTTP/1.1\r\nhost: x\r\ncontent-length: 1001"), "413")
  t.is(await answered("/there HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked"), "411")
  const bodiless = await opened(t)
  t.is(await sendRequest(bodiless.port, { method: "POST" }, "x"), 413)
  t.is(await sendRequest(bodiless.port, { method: "POST" }), 200)
})

requires(linux).serial("a full port closes an idle connection, even if the busiest address has none", async (t) => {
  const release = Promise.withResolvers<void>()
  let waiting = 0
  const served = await serveHttp({ host: "0.0.0.0", port: 0, connections: { total: 7, perSource: 7 } }, [
    async ({ path }) => {
      if (path !== "/slow") return textResponse("ok")
      waiting++
      return release.promise.then(() => textResponse("late"))
    },
  ])
  if (!served.ok) throw new Error(served.error)
  t.teardown(() => served.value.close())
  t.teardown(() => release.resolve())

  const { port } = served.value
  await openIdleClients(t, port, 3, "GET /slow HTTP/1.1\r\nhost: x\r\n\r\n", "127.0.0.2")
  await until(() => waiting === 3)
  for (const source of ["127.0.0.3", "127.0.0.4"]) await openIdleClients(t, port, 2, "", source)
  t.is(await sendRequest(port), 200)
})
