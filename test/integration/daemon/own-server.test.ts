import { once } from "node:events"
import { createSecureServer } from "node:http2"
import { createServer } from "node:net"
import type { ExecutionContext } from "ava"
import { connectOwnServer } from "../../../daemon/api-address.ts"
import { createApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { systemTime } from "../../../kubernetes/client/connection/time.ts"
import { createAuthority, issueCertificate } from "../../dev-cluster/openssl.ts"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { requires } from "../../support/requires.ts"

const test = requires("openssl")
/** The certificates name only the first, which stands for the cluster IP. */
const [clusterIp, nodeIp] = ["127.0.0.1", "127.0.0.2"]

async function setUp(t: ExecutionContext, isOwnTrusted = true) {
  const directory = temporaryDirectory()
  const issuer = createAuthority(directory, "ca")
  async function serve(name: string, host: string, isTrusted: boolean) {
    const { cert, key } = issueCertificate(directory, name, {
      hosts: [clusterIp, "192.0.2.100"],
      ...(isTrusted && { issuer }),
    })
    const state = { status: 200, tokens: [] as unknown[], sessions: [] as { destroy(): void }[] }
    const server = createSecureServer({ cert, key }, ({ headers }, response) => {
      state.tokens.push(headers.authorization)
      if (state.status !== 0) response.writeHead(state.status).end(JSON.stringify(name))
    })
    server.on("session", (session) => state.sessions.push(session))
    await once(server.listen(0, host), "listening")
    const cut = () => state.sessions.splice(0).forEach((session) => session.destroy())
    const close = () => void (server.close(), cut())
    t.teardown(close)
    const { port } = server.address() as { port: number }
    return Object.assign(state, { port, cut, close, listen: () => server.listen(port, host) })
  }
  const [usual, own] = [await serve("usual", clusterIp, true), await serve("own", nodeIp, isOwnTrusted)]
  const base = {
    server: `https://${clusterIp}:${usual.port}`,
    context: "",
    namespace: undefined,
    loadCredentials: async () => ({ headers: { Authorization: "Bearer secret" }, tls: { ca: issuer.cert } }),
    describeFailure: String,
  }
  const { login, server } = connectOwnServer(base, nodeIp, own.port)
  const client = createApiClient(login, systemTime)
  t.teardown(() => client.close())
  const request = () => client.request({ verb: "get", path: "/", resource: "" })
  return { usual, own, server, request }
}

test("a speaker uses its node's server without the cluster IP, and the cluster IP while that server is shunned or gone", async (t) => {
  const { usual, own, server, request } = await setUp(t)
  t.like(await request(), { value: "own" })
  t.deepEqual(usual.sessions, [])
  server.shun(true)
  t.like(await request(), { value: "usual" })
  server.shun(false)
  own.close()
  t.like(await request(), { value: "usual" })
})

test("a shunned server is still used while the cluster IP does not work", async (t) => {
  const { usual, server, request } = await setUp(t)
  usual.close()
  server.shun(true)
  t.like(await request(), { value: "own" })
})

test("a request that waits for a silent cluster IP finds the node's server once that listens", async (t) => {
  const { usual, own, request } = await setUp(t)
  for (const one of [usual, own]) one.close()
  const silent = createServer((socket) => socket.on("error", () => undefined).resume())
  t.teardown(() => void silent.close())
  await once(silent.listen(usual.port, clusterIp), "listening")
  silent.once("connection", own.listen)
  t.like(await request(), { value: "own" })
})

test("the question tells a status, silence and a refusal apart, and outlasts the end of a connection", async (t) => {
  const { own, server } = await setUp(t)
  t.is(await server.ask(20_000), 200)
  t.true(server.listCertified().some((ip) => ip === "192.0.2.100"))
  own.cut()
  own.status = 500
  t.is(await server.ask(20_000), 500)
  own.status = 0
  t.is(await server.ask(50), "late")
  own.close()
  t.is(await server.ask(20_000), undefined)
})

test("another program on the port gets no token, and is no API server", async (t) => {
  const { own, server, request } = await setUp(t, false)
  t.is(await server.ask(20_000), undefined)
  t.like(await request(), { value: "usual" })
  t.deepEqual(own.tokens, [])
})
