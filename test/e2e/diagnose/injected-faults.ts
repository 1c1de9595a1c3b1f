import fs from "node:fs"
import type { DiagnosisCause } from "../../../diagnosis/diagnosis.ts"
import type { TestLab } from "../../../lab/lab.ts"
import type { Host } from "../../../lab/layout.ts"
import { routerAsn } from "../../../lab/layout.ts"
import { buildService, systemNamespace } from "../../../lab/objects.ts"
import { getControlSocketPath } from "../../../lab/router.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"

/** A fault that affects the whole lab. Each one is repaired before the next is injected. */
export interface InjectedFault {
  readonly service: "web" | "shop" | "late"
  readonly cause: DiagnosisCause
  /** The expected first line after the name. */
  readonly line: RegExp
  /** Must match the first fix. */
  readonly fix?: RegExp
  /** The client address to pass as `--from`. */
  readonly from?: string
  readonly inject: () => Promise<void>
  /** Omitted if later faults do not need the repair. */
  readonly repair?: () => Promise<void>
}

interface Where {
  readonly lab: TestLab
  /** The address that is announced by layer 2. */
  readonly web: string
  /** The node that announces `web`, and another node. */
  readonly leader: Host
  readonly other: Host
}

export async function sh(host: Host, script: string): Promise<void> {
  // A test's PATH begins with the programs of npm packages, and one of them is called nft.
  const own = `export PATH=/usr/sbin:/usr/bin:/sbin:/bin\n${script}`
  const ran = await runProgram("ip", ["netns", "exec", host.namespace, "sh", "-ec", own])
  if (ran.code !== 0) throw new Error(`${host.name}: ${script}: ${ran.error}`)
}

/** Returns functions that add and remove a firewall rule. */
export const rule = (
  host: Host,
  family: "bridge" | "inet",
  hook: "forward" | "input",
  text: string,
  table = "fault",
) => ({
  inject: () =>
    sh(
      host,
      `nft add table ${family} ${table}
nft 'add chain ${family} ${table} drops { type filter hook ${hook} priority 0; }'
nft 'add rule ${family} ${table} drops ${text}'`,
    ),
  repair: () => sh(host, `nft delete table ${family} ${table}`),
})

export function injectedFaults({ lab, web, leader, other }: Where): Readonly<Record<string, InjectedFault>> {
  const { switch: bridge, client, router, nodes } = lab.layout
  const birdc = (...words: readonly string[]) =>
    runProgram("birdc", ["-s", `${lab.layout.directory}/bird.ctl`, ...words]).then(() => undefined)
  const protocols = nodes.map(({ name }) => name.replace("-", ""))
  /** After an error, BIRD accepts no connection for a minute. */
  const restartSession = async () => {
    for (const name of protocols) await birdc("restart", name)
  }
  const reconfigured = async (change: (text: string) => string): Promise<void> => {
    const file = `${lab.layout.directory}/bird.conf`
    fs.writeFileSync(file, change(fs.readFileSync(file, "utf8")))
    await birdc("configure")
  }

  /** Applies a merge patch, in which null removes a field. */
  const patch = async (path: string, change: object): Promise<void> => {
    const answer = await fetch(`${lab.kube.url}${path}`, {
      method: "PATCH",
      headers: { "content-type": "application/merge-patch+json" },
      body: JSON.stringify(change),
    })
    if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`)
  }
  const peer = (spec: object) => () =>
    patch(`/apis/metallb.io/v1beta2/namespaces/${systemNamespace}/bgppeers/router`, { spec })

  const removePassword = async () => {
    await peer({ password: null })()
    await restartSession()
  }

  const eachNode = (change: object) => async () => {
    for (const { name } of nodes) await patch(`/api/v1/nodes/${name}`, change)
  }
  const conditions = (all: readonly object[]) => async () => {
    for (const { name } of nodes) await patch(`/api/v1/nodes/${name}/status`, { status: { conditions: all } })
  }
  const labelled = (value: string | null) =>
    eachNode({ metadata: { labels: { "node.kubernetes.io/exclude-from-external-load-balancers": value } } })
  const tainted = (taints: readonly object[]) => eachNode({ spec: { taints } })

  return {
    "another host with the same address": {
      service: "web",
      cause: "address-used-by-another-host",
      line: /^is unreliable at [\d.]+: another host answers for the address \(MAC [0-9a-f:]{17}\)$/,
      inject: () =>
        sh(client, `ip address add ${web}/32 dev eth0; arping -q -U -c 1 -w 0.1 -i eth0 -S ${web} ${web} || true`),
      repair: () => sh(client, `ip address del ${web}/32 dev eth0`),
    },
    "a node whose kernel answers, as with kube-proxy in IPVS mode": {
      service: "web",
      cause: "node-kernel-answers",
      line: new RegExp(
        `^is unreliable at [\\d.]+: the kernel of ${other.name} also answers for the address, which is assigned to its interface lo$`,
      ),
      inject: () =>
        sh(
          other,
          `ip address add ${web}/32 dev lo; echo 0 | tee /proc/sys/net/ipv4/conf/all/arp_ignore /proc/sys/net/ipv4/conf/eth0/arp_ignore`,
        ),
      repair: () =>
        sh(
          other,
          `ip address del ${web}/32 dev lo; echo 1 | tee /proc/sys/net/ipv4/conf/all/arp_ignore /proc/sys/net/ipv4/conf/eth0/arp_ignore`,
        ),
    },
    "a node with proxy_arp that has another way to the address": {
      service: "web",
      cause: "node-proxies-arp",
      line: new RegExp(
        `^is unreliable at [\\d.]+: ${other.name} also answers for the address, probably because proxy_arp is on$`,
      ),
      inject: () =>
        sh(
          other,
          `ip link add aside type veth peer name away; ip link set aside up; ip link set away up; ip route add table local ${web}/32 dev aside
echo 1 > /proc/sys/net/ipv4/conf/eth0/proxy_arp`,
        ),
      repair: () => sh(other, "ip link del aside; echo 0 > /proc/sys/net/ipv4/conf/eth0/proxy_arp"),
    },
    "a segment that is cut before the node": {
      service: "web",
      cause: "segment-split",
      line: new RegExp(
        `^does not answer at [\\d.]+: node-\\d and node-\\d cannot reach ${leader.name} by ARP on eth0$`,
      ),
      ...rule(bridge, "bridge", "forward", `arp operation reply arp saddr ip { ${web}, ${leader.address} } drop`),
    },
    "a firewall on the node that drops": {
      service: "web",
      cause: "node-drops-traffic",
      line: new RegExp(`^does not answer at [\\d.]+: TCP port 80 times out on ${leader.name}$`),
      ...rule(leader, "inet", "input", `ip daddr ${web} tcp dport 80 drop`),
    },
    "a firewall on the node that refuses": {
      service: "web",
      cause: "node-refuses-traffic",
      line: new RegExp(`^does not answer at [\\d.]+: TCP port 80 is rejected on ${leader.name}$`),
      ...rule(leader, "inet", "input", `ip daddr ${web} tcp dport 80 reject with tcp reset`),
    },
    // Together, these can last until the leader gives the address up. So no later fault names the leader.
    "a switch that drops ARP replies": {
      service: "web",
      cause: "arp-replies-lost",
      line: /^does not answer at [\d.]+: the ARP replies from node-\d are lost in transit$/,
      ...rule(bridge, "bridge", "forward", `ether type arp arp operation reply arp saddr ip ${web} drop`),
    },
    "a switch that drops ARP requests": {
      service: "web",
      cause: "arp-requests-lost",
      line: /^does not answer at [\d.]+: the ARP requests to node-\d are lost in transit$/,
      // This drops the gratuitous replies too. One of them would give the client the MAC that it cannot ask for.
      ...rule(bridge, "bridge", "forward", `arp daddr ip ${web} drop`),
    },
    "a switch that loses broadcasts": {
      service: "web",
      cause: "arp-broadcasts-lost",
      line: /^does not answer at [\d.]+: node-\d answers unicast ARP requests, but broadcast requests are lost$/,
      ...rule(bridge, "bridge", "forward", `ether daddr ff:ff:ff:ff:ff:ff arp daddr ip ${web} drop`),
    },
    "a router that takes the session and not the routes": {
      service: "shop",
      cause: "router-has-no-route",
      line: /^does not answer at [\d.]+: router has no route to the address, although the BGP session is up$/,
      inject: async () => {
        // Disable the rate limit of ICMP errors.
        await sh(router, "echo 0 > /proc/sys/net/ipv4/icmp_ratelimit")
        await birdc("disable", "kernel4")
      },
      repair: () => birdc("enable", "kernel4"),
    },
    "a return path through another interface, with rp_filter": {
      service: "shop",
      cause: "reverse-path-filter",
      line: /^does not answer at [\d.]+ from client [\d.]+: the reverse path filter on interface eth0 of node-1 drops client traffic$/,
      from: lab.layout.subnets.wan.client,
      inject: async () => {
        for (const node of nodes)
          await sh(
            node,
            `ip link add back type veth peer name away; ip address add 10.99.0.1/24 dev back; ip link set back up; ip link set away up
ip route replace ${lab.layout.subnets.wan.cidr} via 10.99.0.2 dev back; echo 1 > /proc/sys/net/ipv4/conf/eth0/rp_filter`,
          )
      },
      repair: async () => {
        for (const node of nodes)
          await sh(
            node,
            `ip link del back; ip route replace ${lab.layout.subnets.wan.cidr} via ${router.address}; echo 0 > /proc/sys/net/ipv4/conf/eth0/rp_filter`,
          )
      },
    },
    "a router that shuts the sessions down": {
      service: "shop",
      cause: "bgp-shut-down-by-router",
      line: /^does not answer at [\d.]+: the BGP session to router \([\d.]+\) is down, (probably )?because the router has shut down the session$/,
      inject: async () => {
        for (const name of protocols) await birdc("disable", name)
      },
      repair: async () => {
        for (const name of protocols) await birdc("enable", name)
      },
    },
    "a typo in the address of an established peer": {
      service: "shop",
      cause: "bgp-port-closed",
      line: /is down, because connections to port 179 are refused$/,
      inject: peer({ peerAddress: client.address }),
      repair: async () => {
        await peer({ peerAddress: router.address })()
        await restartSession()
      },
    },
    "a wrong AS number": {
      service: "shop",
      cause: "bgp-wrong-as",
      line: /^does not answer at [\d.]+: the BGP session to router \([\d.]+\) is down, because the AS numbers of the BGPPeer and the router do not match$/,
      fix: new RegExp(`^Set peerASN to ${routerAsn},`),
      inject: peer({ peerASN: 64999 }),
      repair: async () => {
        await peer({ peerASN: routerAsn })()
        await restartSession()
      },
    },
    "a password that the router does not have": {
      service: "shop",
      cause: "bgp-password-unexpected",
      line: /^does not answer at [\d.]+: the BGP session to router \([\d.]+\) is down, probably because the router is not configured to use a password$/,
      inject: async () => {
        await peer({ password: "secret" })()
        // Graceful restart would keep the routes for two minutes, also those of a speaker that is late and connects again.
        await pollUntil("waiting for the speakers to close their sessions", 30_000, async () => {
          const { code, out } = await runProgram("birdc", ["-s", getControlSocketPath(lab.layout), "show protocols"])
          return code === 0 && !out.includes("Established")
        })
        await restartSession()
      },
      repair: removePassword,
    },
    "lost sessions, whose routes the router keeps": {
      service: "shop",
      cause: "bgp-password-unexpected",
      line: /^answers at [\d.]+ only while the router keeps its last routes: the BGP session to router \([\d.]+\) is down, /,
      inject: peer({ password: "secret" }),
      repair: removePassword,
    },
    "another password than the router's": {
      service: "shop",
      cause: "bgp-wrong-password",
      line: /^does not answer at [\d.]+: the BGP session to router \([\d.]+\) is down, probably because the BGP password is wrong$/,
      inject: async () => {
        await reconfigured((text) => text.replaceAll("  passive on;", '  passive on;\n  password "theirs";'))
        await peer({ password: "ours" })()
      },
      repair: async () => {
        await reconfigured((text) => text.replaceAll('  password "theirs";\n', ""))
        await peer({ password: null })()
        await restartSession()
      },
    },
    "a firewall before port 179": {
      service: "shop",
      cause: "bgp-filtered",
      line: /^does not answer at [\d.]+: the BGP session to router \([\d.]+\) is down, probably because a firewall blocks TCP port 179/,
      inject: async () => {
        await rule(router, "inet", "input", "tcp dport 179 drop").inject()
        // The router's Cease is history by the time of the diagnosis.
        await restartSession()
      },
      repair: async () => {
        await rule(router, "inet", "input", "").repair()
        // Changing the hold time ends the speakers' back-off.
        await peer({ holdTime: "60s" })()
      },
    },
    "nodes that are excluded by label": {
      service: "web",
      cause: "node-excluded",
      line: /^does not answer at [\d.]+: node-1, node-2 and node-3 have the label exclude-from-external-load-balancers$/,
      inject: labelled(""),
      repair: labelled(null),
    },
    "nodes that are out of service": {
      service: "web",
      cause: "node-out-of-service",
      line: /^does not answer at [\d.]+: node-1, node-2 and node-3 have the taint out-of-service$/,
      inject: tainted([{ key: "node.kubernetes.io/out-of-service", value: "", effect: "NoExecute" }]),
      repair: tainted([]),
    },
    "nodes without a network": {
      service: "web",
      cause: "node-network-unavailable",
      line: /^does not answer at [\d.]+: node-1, node-2 and node-3 have the condition NetworkUnavailable$/,
      inject: conditions([{ type: "NetworkUnavailable", status: "True" }]),
      repair: conditions([]),
    },
    "no controller": {
      service: "late",
      cause: "controller-does-not-run",
      line: /^has no address: no controller is running$/,
      inject: async () => {
        await lab.processes.kill("controller")
        await lab.kube.apply(buildService("late"))
      },
    },
    "no speaker": {
      service: "web",
      cause: "no-speaker",
      line: /^does not answer at [\d.]+: no speaker is ready$/,
      inject: async () => {
        for (const { name } of nodes) await lab.processes.kill(name)
      },
    },
  }
}
