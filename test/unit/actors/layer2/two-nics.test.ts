// One node has two NICs on one segment, for example cable and Wi-Fi. Each receives the other's ARP packets.
import test from "ava"
import { layer2Actor } from "../../../../actors/layer2/layer2.ts"
import type { Layer2Address, Layer2Command } from "../../../../actors/layer2/messages.ts"
import type { SubscribeKeys } from "../../../../cluster/messages.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { refTo, startSystem } from "../../../../supervision/system.ts"
import { recordingLog } from "../../../support/supervision/harness.ts"
import { fullTable } from "../../../support/speaker/tables.ts"

const vip = "10.0.0.100"

function setUp() {
  const sim = simulate(1)
  const interfaces = ["eth0", "wlan0"].map((name, i) => ({ name, segment: "lan", addresses: [`10.0.0.${i + 1}`] }))
  const log = recordingLog()
  const system = startSystem({ name: "layer2", environment: sim.environment("a", { interfaces }), log })
  system.spawn({ id: "layer2", actor: layer2Actor, config: {} })
  const table = (ips: readonly string[], role: Layer2Address["role"] = "own") =>
    system.send(
      refTo<Layer2Command>("/layer2"),
      fullTable(
        ips.map((ip) => ({ ip, role, interfaces: "all" })),
        { self: "a", liveness: true, conflictPolicy: "cease", members: [], gossip: refTo<SubscribeKeys>("/gossip") },
      ),
    )
  const logged = (text: string) => log.lines.filter(({ message }) => message.startsWith(text))
  return { sim, table, logged }
}

test("two NICs of one node cause no address conflict", async (t) => {
  const { sim, table, logged } = setUp()
  table([vip])
  await sim.runFor(6000)
  t.deepEqual(logged("address conflict"), [])
  sim.network.setLink("a", "wlan0", false)
  await sim.runFor(1000)
  sim.network.setLink("a", "wlan0", true)
  await sim.runFor(6000)
  t.deepEqual(logged("address conflict"), [])
})

test("a NIC does not mistake the node's other NIC for the next leader", async (t) => {
  const { sim, table, logged } = setUp()
  table([vip])
  await sim.runFor(6000)
  table([vip], "handing-over")
  await sim.runFor(5000)
  t.deepEqual(logged("another node has taken the address over"), [])
  t.is(logged("hand-over timed out").length, 2)
})
