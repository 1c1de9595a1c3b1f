import { noLog } from "../../common/log.ts"
import { gossipActor } from "../../cluster/gossip.ts"
import type { GossipConfig } from "../../cluster/gossip-config.ts"
import type { GossipCommand } from "../../cluster/messages.ts"
import { simulate } from "../../supervision/simulator/environment.ts"
import { createActorRef, startActorSystem } from "../../supervision/system.ts"
import type { Environment } from "../../supervision/environment.ts"
import type { RingMeasurement } from "./ring.ts"

/** The Ethernet, IP and UDP headers, which a loopback interface counts in addition to the payload. */
const udpHeaderBytes = 42
/** The approximate number of packets without data in a TCP connection, and the header size of each. */
const tcpPackets = 8
const tcpHeaderBytes = 66

/** Measures a ring on virtual time. The CPU time is that of this process, so it includes the simulator. */
export async function simulatedRing(size: number, seconds: number): Promise<RingMeasurement> {
  const sim = simulate(1)
  let [bytes, packets] = [0, 0]
  const count = (length: number, more = 1) => {
    bytes += length
    packets += more
  }
  const address = (i: number) => `10.${i >> 16}.${(i >> 8) & 255}.${(i & 255) + 1}`
  for (let i = 0; i < size; i++) {
    const environment = counting(sim.environment(`node-${i}`, { addresses: [address(i)] }), count)
    const system = startActorSystem({ name: `node-${i}`, environment, log: noLog })
    const config: GossipConfig = {
      name: `node-${i}`,
      bindAddress: address(i),
      bindPort: 7946,
      profile: "lan",
      secretKey: "a ring to be measured",
    }
    system.spawn({ id: "gossip", actor: gossipActor, config })
    await sim.runFor(5)
    if (i > 0) system.send(createActorRef<GossipCommand>("/gossip"), { kind: "peers", addresses: [address(0)] })
  }
  await sim.runFor(30_000)
  const before = { bytes, packets }
  const cpu = process.cpuUsage()
  await sim.runFor(seconds * 1000)
  const { user, system } = process.cpuUsage(cpu)
  return { bytes: bytes - before.bytes, packets: packets - before.packets, cpuSeconds: (user + system) / 1e6 }
}

function counting(environment: Environment, count: (bytes: number, packets?: number) => void): Environment {
  const { network } = environment
  return {
    ...environment,
    network: {
      ...network,
      async openUdp(at, on) {
        const opened = await network.openUdp(at, on)
        if (!opened.ok) return opened
        const { value } = opened
        const send: typeof value.send = (bytes, to) => {
          count(bytes.length + udpHeaderBytes)
          value.send(bytes, to)
        }
        return { ok: true, value: { ...value, send } }
      },
      connectTcp(to, on) {
        count(tcpPackets * tcpHeaderBytes, tcpPackets)
        const connection = network.connectTcp(to, {
          ...on,
          data(bytes) {
            count(bytes.length + tcpHeaderBytes)
            on.data(bytes)
          },
        })
        return Object.assign(Object.create(connection) as typeof connection, {
          send(bytes: Uint8Array) {
            count(bytes.length + tcpHeaderBytes)
            return connection.send(bytes)
          },
          end: () => connection.end(),
          destroy: () => connection.destroy(),
        })
      },
    },
  }
}
