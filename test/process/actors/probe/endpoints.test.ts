import { once } from "node:events"
import net from "node:net"
import test from "ava"
import { Greeters } from "../../../../actors/probe/greeters.ts"
import { probeEndpoints } from "../../../../actors/probe/probes/endpoints.ts"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import { until } from "../../../support/until.ts"

test("a node leaves a server that greets alone for a while, and keeps probing the others", async (t) => {
  const servers = await Promise.all(
    ["SSH-2.0-x\r\n", "HTTP/1.1 400\r\n", ""].map(async (words) => {
      const seen = { address: "127.0.0.1", port: 0, ready: true, connections: 0 }
      const server = net.createServer((socket) => {
        seen.connections++
        socket
          .on("error", () => undefined)
          .resume()
          .end(words)
      })
      t.teardown(() => server.close())
      await once(server.listen(0, seen.address), "listening")
      return Object.assign(seen, { port: (server.address() as net.AddressInfo).port })
    }),
  )

  // Timers fire only when the test says so.
  const pending = new Set<() => unknown>()
  const real = createRealEnvironment()
  const after = (_: number, run: () => unknown) => (pending.add(run), () => void pending.delete(run))
  const environment = { ...real, timers: { ...real.timers, after } }
  const greeters = new Greeters(environment.timers)
  const ports = [{ protocol: "TCP", port: 80 }]
  const subject = { addresses: [], ports, endpoints: servers, omittedEndpoints: 0, nextHopAddresses: [], sessions: [] }

  async function probe() {
    const result = await probeEndpoints({ environment, subject }, greeters)
    t.like(result, { observation: { endpoints: servers.map(() => ({ outcome: "accepted" })) } })
    await until(() => pending.size === 1 && servers.some((one) => greeters.get(one)), "the end of the connections")
    return servers.map(({ connections }) => connections)
  }

  t.deepEqual(await probe(), [1, 1, 1])
  t.deepEqual(await probe(), [1, 2, 2])

  for (const run of pending) run()
  pending.clear()
  t.deepEqual(await probe(), [2, 3, 3])
})
