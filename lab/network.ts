import fs from "node:fs"
import { UserError } from "../common/user-error.ts"
import { type LabClient, createNamespaceClient } from "./client.ts"
import { gossipPort, type Host, listLabHosts, type LabLayout } from "./layout.ts"
import { getFirstLine, runIpBatch, runProgram, killProcess } from "./run.ts"
import { namespaceSysctls } from "./sysctls.ts"

/**
 * Builds all namespaces, links, addresses and routes, without changing the machine's own network. If it fails, the caller must
 * clean up.
 */
async function buildNetwork(lab: LabLayout): Promise<void> {
  await connectHosts(lab, listLabHosts(lab))
  const { wan, wan6, bgp, bgp6, layer2, layer2v6 } = lab.subnets
  for (const node of lab.nodes) {
    await runIpBatch(node.namespace, [
      `route add ${wan.cidr} via ${lab.router.address}`,
      `route add ${wan6.cidr} via ${lab.router.address6}`,
      // The lab has no kube-proxy, so add local routes that make the node accept packets for Service addresses.
      `route add local ${layer2} dev lo`,
      `route add local ${bgp} dev lo`,
      `route add local ${layer2v6} dev lo`,
      `route add local ${bgp6} dev lo`,
    ])
    // As with strictARP, the kernel neither answers ARP for Service addresses nor sends requests from them. NDP needs no setting.
    await setSysctls(node, {
      "net.ipv4.conf.all.arp_ignore": 1,
      "net.ipv4.conf.eth0.arp_ignore": 1,
      "net.ipv4.conf.all.arp_announce": 2,
    })
  }
}

/**
 * Creates a network namespace for each lab host, and connects the hosts to one Ethernet segment. Also creates the direct link
 * between the client and the router.
 * @throws {UserError} if a namespace or link cannot be created.
 */
export async function connectHosts(lab: LabLayout, hosts: readonly Host[]): Promise<void> {
  for (const host of hosts) {
    // `ip netns add` ends by reentering the network namespace in which it started. A rootless process may not reenter the
    // machine's network namespace, so `unshare` starts the command in a temporary one.
    const added = await runProgram("unshare", ["--net", "ip", "netns", "add", host.namespace])
    if (added.code !== 0)
      throw new UserError(`cannot create the network namespace ${host.namespace}: ${getFirstLine(added.error)}`)
    await setSysctls(host, namespaceSysctls)
  }

  await runIpBatch(lab.switch.namespace, ["link add lan type bridge stp_state 0", "link set lan up", "link set lo up"])
  for (const host of hosts) if (host !== lab.switch) await plugIn(lab, host)

  await connectRouter(lab)
  await setNeighborTimers(lab.client, "short")
}

/** Gives the client a link of its own to the router, over which it reaches the BGP pools. */
async function connectRouter(lab: LabLayout): Promise<void> {
  const { wan, wan6, bgp, bgp6 } = lab.subnets
  await runIpBatch(lab.client.namespace, [
    `link add wan type veth peer name wan netns ${lab.router.namespace}`,
    `addr add ${wan.client}/${wan.length} dev wan`,
    `addr add ${wan6.client}/${wan6.length} dev wan nodad`,
    "link set wan up",
  ])
  await runIpBatch(lab.router.namespace, [
    `addr add ${wan.router}/${wan.length} dev wan`,
    `addr add ${wan6.router}/${wan6.length} dev wan nodad`,
    "link set wan up",
  ])
  await runIpBatch(lab.client.namespace, [`route add ${bgp} via ${wan.router}`, `route add ${bgp6} via ${wan6.router}`])

  await setSysctls(lab.router, {
    "net.ipv4.ip_forward": 1,
    "net.ipv4.conf.all.send_redirects": 0,
    "net.ipv4.conf.eth0.send_redirects": 0,
    "net.ipv4.fib_multipath_hash_policy": 1,
    "net.ipv6.conf.all.forwarding": 1,
    "net.ipv6.fib_multipath_hash_policy": 1,
  })
}

const neighborTimers = {
  /** These let the client notice a failover quickly. */
  short: { retrans_time_ms: 100, base_reachable_time_ms: 1_000, delay_first_probe_time: 1 },
  linux: { retrans_time_ms: 1_000, base_reachable_time_ms: 30_000, delay_first_probe_time: 5 },
}

/** Sets how long a host trusts its ARP and NDP cache, and how often it asks again. */
export async function setNeighborTimers(host: Host, kind: keyof typeof neighborTimers): Promise<void> {
  const values = ["ipv4", "ipv6"].flatMap((family) =>
    Object.entries(neighborTimers[kind]).map(([name, value]) => [`net.${family}.neigh.eth0.${name}`, value] as const),
  )
  await setSysctls(host, Object.fromEntries(values))
}

/** Connects a host's `eth0` to the bridge. */
async function plugIn(lab: LabLayout, host: Host): Promise<void> {
  // Skip duplicate address detection, so that link-local addresses are usable at once.
  await setSysctls(host, { "net.ipv6.conf.default.accept_dad": 0 })
  await runIpBatch(lab.switch.namespace, [
    `link add ${host.name} type veth peer name eth0 netns ${host.namespace}`,
    `link set ${host.name} master lan up`,
  ])
  await runIpBatch(host.namespace, [
    "link set lo up",
    `addr add ${host.address}/${lab.subnets.lan.length} dev eth0`,
    `addr add ${host.address6}/${lab.subnets.lan.length6} dev eth0 nodad`,
    "link set eth0 up",
  ])
}

/**
 * Sets kernel parameters in a host's network namespace.
 * @throws {UserError} if one cannot be set.
 */
export async function setSysctls(host: Host, values: Readonly<Record<string, number>>): Promise<void> {
  const script = Object.entries(values).map(([key, value]) => `echo ${value} > /proc/sys/${key.replaceAll(".", "/")}`)
  const result = await runProgram("ip", ["netns", "exec", host.namespace, "sh", "-ec", script.join("\n")])
  if (result.code !== 0) throw new UserError(`cannot set the sysctls of ${host.name}: ${getFirstLine(result.error)}`)
}

/** Kills the processes in the lab's namespaces, and removes the namespaces. Idempotent. */
export async function removeNetwork(lab: LabLayout): Promise<void> {
  // Find the network namespaces by name pattern, because an earlier lab with the same name may have had more nodes.
  const own = new RegExp(`^troupe-${lab.name}-(switch|client|router|control-plane|node-\\d+)$`)
  const existing = fs.existsSync("/run/netns") ? fs.readdirSync("/run/netns") : []
  for (const namespace of existing.filter((name) => own.test(name))) {
    const { out } = await runProgram("ip", ["netns", "pids", namespace])
    for (const pid of out.split(/\s+/).filter(Boolean)) killProcess(Number(pid))
    await runProgram("ip", ["netns", "del", namespace])
  }
}

/** Returns the node names by MAC address. */
export async function readNodeMacs(lab: LabLayout): Promise<ReadonlyMap<string, string>> {
  const macs = new Map<string, string>()
  for (const node of lab.nodes) {
    const { out } = await runProgram("ip", ["-n", node.namespace, "-j", "link", "show", "eth0"])
    const [link] = JSON.parse(out) as { address: string }[]
    if (link) macs.set(link.address, node.name)
  }
  return macs
}

/** The lab's network, real or simulated. */
export interface LabNetwork {
  readonly kind: "real" | "simulated"
  /** Node names by MAC address. */
  readonly macs: ReadonlyMap<string, string>
  readonly client: LabClient
  /** Takes the node's link down, or brings it up again. */
  cutLink(node: Host, isCut: boolean): Promise<void>
  /** Drops gossip from and to the node, or lets it pass again. Other traffic is not affected. */
  cutGossip(node: Host, isCut: boolean): Promise<void>
}

/** Builds the lab's network from namespaces. `removeNetwork` removes it. */
export async function startRealNetwork(lab: LabLayout): Promise<LabNetwork> {
  await buildNetwork(lab)
  return {
    kind: "real",
    macs: await readNodeMacs(lab),
    client: createNamespaceClient(lab),
    cutLink: ({ name }, isCut) => runIpBatch(lab.switch.namespace, [`link set ${name} ${isCut ? "down" : "up"}`]),
    async cutGossip(node, isCut) {
      for (const { namespace } of lab.nodes)
        for (const protocol of ["udp", "tcp"]) {
          const to = namespace === node.namespace ? "" : `to ${node.address}`
          const rule = `${to} ipproto ${protocol} dport ${gossipPort} blackhole`
          await runProgram("ip", `-n ${namespace} rule ${isCut ? "add" : "del"} pref 100 ${rule}`.split(/\s+/))
        }
    },
  }
}
