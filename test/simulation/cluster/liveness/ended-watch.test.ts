// A stopped watch leaves no state behind and ignores late callbacks.
import test from "ava"
import { portProbeTimeoutMs } from "../../../../actors/layer2/liveness.ts"
import type { TcpHandlers, Environment } from "../../../../supervision/environment.ts"
import { quickCluster as cluster } from "../../../support/liveness/cluster.ts"

test("an address that was taken over is no longer listed after its Service is deleted", async (t) => {
  const it = cluster(1)
  await it.settled()
  it.sim.network.killProcess("charlie")
  await it.answeredBy("bravo", 1000)
  it.api.deleteService("default/web-0")
  await it.sim.runFor(15_000)
  const status = await it.status("bravo")
  t.deepEqual(status?.liveness?.report?.taken, [])
})

test("a connection that closes after the watch has ended does not restart it", async (t) => {
  let held: TcpHandlers[] | undefined
  let connections = 0
  const environmentOf = (host: string, environment: Environment): Environment => {
    if (host !== "bravo") return environment
    const { network, packets, timers } = environment
    return {
      ...environment,
      network: {
        ...network,
        connectTcp(to, on) {
          // The other connections are those of the node watch.
          if (to.timeoutMs !== portProbeTimeoutMs) return network.connectTcp(to, on)
          connections++
          if (held === undefined) return network.connectTcp(to, on)
          held.push(on)
          return { local: undefined, remote: to, send: () => false, end: () => undefined, destroy: () => undefined }
        },
      },

      packets: {
        ...packets,
        open(at, on) {
          const opened = packets.open(at, on)
          if (!opened.ok || at.frames !== "arp-claim") return opened
          const socket = opened.value
          const close = () => {
            socket.close()
            for (const one of held?.splice(0) ?? [])
              timers.after(0, () => one.closed({ code: "ETIMEDOUT", message: "" }))
          }
          return {
            ok: true,
            value: {
              send: (frame) => socket.send(frame),
              joinGroup: (mac) => socket.joinGroup(mac),
              leaveGroup: (mac) => socket.leaveGroup(mac),
              close,
            },
          }
        },
      },
    }
  }

  const it = cluster(1, { environmentOf, restartMs: 60_000 })
  await it.settled()
  await it.answeredBy("charlie", 1000)

  it.sim.network.pause("charlie", "process")
  held = []
  await it.sim.runFor(300)
  t.true(held.length > 0)

  it.sim.network.setLink("bravo", "eth0", false)
  await it.sim.runFor(200)
  t.deepEqual(held, [])

  connections = 0
  await it.sim.runFor(1000)
  t.is(connections, 0)
})
