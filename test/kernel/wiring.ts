import type { Host, LabLayout } from "../../lab/layout.ts"
import { runIpBatch, runProgram } from "../../lab/run.ts"

/** Runs a shell script in the network namespace of `host` and returns its output. @throws if a command fails. */
export async function shell(host: Host, script: string): Promise<string> {
  const result = await runProgram("ip", ["netns", "exec", host.namespace, "sh", "-ec", script], { timeoutMs: 60_000 })
  if (result.code !== 0) throw new Error(`${host.name}: ${script}: ${result.error}`)
  return result.out.trim()
}

/** Names of the two network cards of a bonded node. The switch port of a card is `<node>-<card>`. */
export const cards = ["a", "b"] as const

/** Replaces `eth0` of every node by a bond of two cards with the same name and addresses. */
export async function bondNodes(layout: LabLayout, options: string): Promise<void> {
  const { lan } = layout.subnets
  for (const node of layout.nodes) {
    await shell(node, "for link in eth0 a b; do ip link del dev $link || true; done")
    await shell(layout.switch, `ip link del ${node.name} || true`)
    const isLacp = options.includes("802.3ad")
    await runIpBatch(layout.switch.namespace, [
      ...(isLacp ? [`link add ${node.name} type bond ${options}`, `link set ${node.name} master lan up`] : []),
      ...cards.flatMap((card) => [
        `link add ${node.name}-${card} type veth peer name ${card} netns ${node.namespace}`,
        `link set ${node.name}-${card} master ${isLacp ? node.name : "lan"}`,
        `link set ${node.name}-${card} up`,
      ]),
    ])
    await runIpBatch(node.namespace, [
      `link add eth0 type bond ${options}`,
      ...cards.map((card) => `link set dev ${card} master eth0`),
      `addr add ${node.address}/${lan.length} dev eth0`,
      `addr add ${node.address6}/${lan.length6} dev eth0 nodad`,
      "link set eth0 up",
    ])
  }
}

/** Unplugs or plugs in cables of a bonded node at the switch. */
export function setCables(
  layout: LabLayout,
  node: Host,
  names: readonly string[],
  state: "up" | "down",
): Promise<void> {
  return runIpBatch(
    layout.switch.namespace,
    names.map((card) => `link set ${node.name}-${card} ${state}`),
  )
}

/** The pool of VLAN 100. Only the client has an address in these subnets. */
export const vlanPool = ["203.0.113.200/32", "2001:db8:100::200/128"]

/** Adds `eth0.100` to the client and to every node. */
export async function addVlan(layout: LabLayout): Promise<void> {
  const link = "link add link eth0 name eth0.100 up type vlan id 100"
  await runIpBatch(layout.client.namespace, [
    link,
    "addr add 203.0.113.129/25 dev eth0.100",
    "addr add 2001:db8:100::1/64 dev eth0.100 nodad",
  ])
  for (const node of layout.nodes) {
    await runIpBatch(node.namespace, [link, ...vlanPool.map((prefix) => `route add local ${prefix} dev lo`)])
    await raiseVlan(node)
  }
}

/** Sets `eth0.100` up and adds the routes to the client, which the kernel removes when the link goes down. */
export function raiseVlan(node: Host): Promise<void> {
  return runIpBatch(node.namespace, [
    "link set eth0.100 up",
    "route add 203.0.113.128/25 dev eth0.100",
    "route add 2001:db8:100::/64 dev eth0.100",
  ])
}
