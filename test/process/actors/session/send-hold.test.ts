// A peer that stops reading. The sockets are real, and the minutes are simulated.
import { once } from "node:events"
import net from "node:net"
import test, { type ExecutionContext } from "ava"
import { openConnection } from "../../../../actors/session/connection.ts"
import { createMessageCounters } from "../../../../actors/session/counters.ts"
import type { BgpEvent } from "../../../../protocols/bgp/session.ts"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { until } from "../../../support/until.ts"

const minuteMs = 60_000

async function withFullBuffer(t: ExecutionContext) {
  const server = net.createServer({ pauseOnConnect: true }).listen(0, "127.0.0.1")
  await once(server, "listening")
  const { address, port } = server.address() as net.AddressInfo
  const simulator = simulate(1)
  const seen = { events: [] as BgpEvent[], drained: false, gone: false }
  const connection = openConnection(
    createRealEnvironment({ timers: simulator.environment("node").timers }),
    { address, port, timeoutMs: 30_000 },
    { counters: createMessageCounters(), shouldKeepUpdates: false },
    {
      events: (events) => seen.events.push(...events),
      drained: () => (seen.drained = true),
      onClosed: () => (seen.gone = true),
    },
  )
  const [peer] = (await once(server, "connection")) as [net.Socket]
  peer.on("error", () => undefined)
  t.teardown(() => {
    connection.destroy()
    peer.destroy()
    server.close()
  })
  await until(() => seen.events.length > 0, "the connection")
  // More than the send and receive buffers can hold.
  t.false(connection.write(new Uint8Array(64 * 1024 * 1024)))
  return { simulator, connection, peer, seen }
}

test("a peer that reads nothing loses its connection after eight minutes", async (t) => {
  const { simulator, connection, seen } = await withFullBuffer(t)
  await simulator.runFor(7 * minuteMs)
  connection.send({ kind: "keepalive" })
  t.is(seen.events.at(-1)?.kind, "tcp-opened")
  await simulator.runFor(1.1 * minuteMs)
  t.deepEqual(seen.events.at(-1), {
    kind: "tcp-closed",
    error: "the peer has not read any data for 8 minutes (Send Hold Timer Expired)",
  })
  await until(() => seen.gone, "the end of the connection")
})

test("a peer that reads again in time keeps its connection", async (t) => {
  const { simulator, peer, seen } = await withFullBuffer(t)
  await simulator.runFor(7 * minuteMs)
  peer.resume()
  await until(() => seen.drained, "room in the buffer")
  await simulator.runFor(20 * minuteMs)
  t.is(seen.events.at(-1)?.kind, "tcp-opened")
})
