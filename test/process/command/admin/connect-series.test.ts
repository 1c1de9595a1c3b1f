import { once } from "node:events"
import net from "node:net"
import test, { type ExecutionContext } from "ava"
import { connectSeries } from "../../../../command/admin/diagnose/connect.ts"
import { SparedPorts } from "../../../../command/admin/diagnose/spared-ports.ts"
import type { ClientTarget } from "../../../../diagnosis/input.ts"

async function listen(t: ExecutionContext, serve: (socket: net.Socket) => void) {
  const counted = { connections: 0 }
  const server = net.createServer({ allowHalfOpen: true }, (socket) => {
    counted.connections++
    serve(socket.on("error", () => undefined))
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  t.teardown(() => void server.close())
  const { port } = server.address() as net.AddressInfo
  return { counted, target: { address: "127.0.0.1", protocol: "TCP", port } }
}

const greet = (socket: net.Socket) => socket.end("SSH-2.0-test\r\n")
const replyToEnd = (reply: string) => (socket: net.Socket) => socket.resume().on("end", () => socket.end(reply))

for (const [server, expected, serve] of [
  ["greets", 2, greet],
  ["greets late", 2, (socket: net.Socket) => setTimeout(greet, 50, socket)],
  ["waits for a request", 24, replyToEnd("")],
  ["answers an empty connection with an HTTP error", 24, replyToEnd("HTTP/1.1 400 Bad Request\r\n\r\n")],
  ["answers an empty connection with a TLS alert", 24, replyToEnd("\x15\x03\x03\x00\x02\x02\x32")],
] as const)
  test.serial(`a server that ${server} gets ${expected} of 24 connections`, async (t) => {
    const { counted, target } = await listen(t, serve)
    const series = await connectSeries(target, 24)
    t.deepEqual([series.length, counted.connections], [expected, expected])
  })

test.serial("a repeated diagnosis connects again only to the ports that do not greet", async (t) => {
  const [ssh, web] = [await listen(t, greet), await listen(t, replyToEnd(""))]
  const spared = new SparedPorts()
  async function run(targets: readonly ClientTarget[]) {
    const connections = (await Promise.all(targets.map((target) => connectSeries(target, 4)))).flat()
    const handshakes = connections.map(({ address, protocol, port, source }) => ({
      address,
      protocol,
      port,
      source: address,
      sourcePort: source?.port ?? 0,
      fromProbePort: false,
      interface: "lo",
      syns: 1,
    }))
    const answers = { handshakes: { observation: { handshakes, omitted: 0 } } }
    return { connections, watched: [{ service: "a/b", node: "n1", atMs: 0, durationMs: 0, answers }] }
  }
  await spared.test([ssh.target, web.target], run)
  const { connections, watched } = await spared.test([ssh.target, web.target], run)
  t.deepEqual([ssh.counted.connections, web.counted.connections, connections.length], [2, 8, 6])
  const seen = watched[0]?.answers.handshakes
  t.is(seen && "observation" in seen && seen.observation.handshakes.length, 6)
})
