// Each node has an interface with its card's MAC that gets only broadcasts, as an ipvlan does. A veth on a switch port that
// neither learns nor floods stands for it.
import { spawn } from "node:child_process"
import { createInterface } from "node:readline"
import * as actions from "../../../lab/actions.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { buildLayer2Pool } from "../../../lab/objects.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { until } from "../../support/until.ts"

const test = requires(namespaces, "nft", "tcpdump")
const ip = "192.0.2.200"
/** They outlast several detection times. */
const manyHeartbeats = 3000

test("no other node announces an address on an ipvlan, although some acks reach it as broadcasts", async (t) => {
  t.timeout(240_000)
  const lab = await startTestLab(createLabLayout(`ipvlan${process.pid}`, 3), { report: () => undefined })
  t.teardown(() => lab.stop())
  const { nodes, switch: bridge } = lab.layout
  for (const object of buildLayer2Pool("web", [`${ip}/32`, "2001:db8:1::200/128"])) await lab.kube.apply(object)
  await actions.waitForConvergence(lab)
  await actions.addDualStackService(lab, "web", "web")
  const leader = await actions.waitForArpReply(lab, ip)

  const filter = "ether proto 0x88b5 or (arp and ether broadcast and arp[14:4] = 0xc00002c8)"
  const tcpdump = spawn("ip", ["netns", "exec", bridge.namespace, "tcpdump", "-tlneq", "-i", "lan", filter])
  t.teardown(() => void tcpdump.kill())
  const announcers = new Set<string | undefined>()
  let heartbeats = 0
  createInterface({ input: tcpdump.stdout }).on("line", (line) => {
    if (line.includes("0x88b5")) heartbeats++
    else if (line.includes("ARP")) announcers.add(lab.macs.get(line.slice(0, 17)))
  })
  const awaitHeartbeats = (count: number) => {
    const total = heartbeats + count
    return until(() => heartbeats >= total, "heartbeats")
  }

  // A speaker broadcasts a frame that has acks for several nodes.
  const broadcast = "type filter hook prerouting priority 0; ether type 0x88b5 ether daddr set ff:ff:ff:ff:ff:ff"
  await runShellOnHost(bridge, `nft 'table bridge test { chain c { ${broadcast}; }; }'`)
  for (const [index, node] of nodes.entries()) {
    const port = `shim-${index}`
    await runShellOnHost(
      bridge,
      `ip link add ${port} master lan type veth peer name shim netns ${node.namespace}
      bridge link set dev ${port} learning off flood off; ip link set ${port} up`,
    )
    await runShellOnHost(
      node,
      `sysctl -qw net.ipv6.conf.shim.disable_ipv6=1; ip link set shim address $(cat /sys/class/net/eth0/address)
      ip addr add 192.0.2.3${index}/32 dev shim; ip link set shim up`,
    )
  }
  await awaitHeartbeats(manyHeartbeats / 4)
  await runShellOnHost(bridge, "nft delete table bridge test")
  await awaitHeartbeats(manyHeartbeats)

  t.deepEqual([...announcers.difference(new Set([leader]))], [])
  t.is(await actions.waitForArpReply(lab, ip), leader)
})
