import type { LabLayout } from "../../../lab/layout.ts"
import { slice } from "./broken-services.ts"
import { type Fixture, listen, startDnsmasq } from "./fixture.ts"
import { rule, sh } from "./injected-faults.ts"
import { filtered, ownEndpoints, type ReportedFault } from "./reported-faults.ts"

/** Set-ups in which a client gets something other than the nodes' probes do. */
export function clientFaults({
  router,
  client,
  switch: bridge,
  subnets,
}: LabLayout): Readonly<Record<string, ReportedFault>> {
  /** Builds a layer 2 Service that the client reaches through the router. */
  const routed =
    (...changes: readonly ReportedFault["build"][]) =>
    async (s: Fixture) => {
      await sh(client, `ip route add ${s.address} via ${subnets.wan.router}`)
      for (const change of changes) await change(s)
      await s.announceByLayer2()
    }

  const translate = (s: Fixture, hook: string, action: string) =>
    sh(
      router,
      `nft 'table ip nat${s.id} { chain rules { type nat hook ${hook} priority 0; ip daddr ${s.address} tcp dport 80 ${action}; }; }'`,
    )
  const nat = (s: Fixture) => translate(s, "postrouting", "masquerade to :2000-2999")

  async function proxy(s: Fixture) {
    s.servers.push(await listen(router, 3_000 + s.id))
    await translate(s, "prerouting", `redirect to :${3_000 + s.id}`)
  }

  const vpn = ({ leader, id, address }: Fixture) =>
    sh(
      leader,
      `ip link add vpn${id} up arp off type veth peer name void${id}; ip link set void${id} up arp off
ip route add ${subnets.wan.cidr} dev vpn${id} table ${id}; ip rule add from ${address} lookup ${id}`,
    )

  const block = (s: Fixture) =>
    rule(router, "inet", "forward", `ip daddr ${s.address} drop`, `scenario${s.id}`).inject()

  /** Builds a Service with one UDP port. Its server runs on the leader, so neighboring fixtures can use the same port. */
  const udp = (port: number, isRouted: boolean, dnsmasq?: readonly string[]) => async (s: Fixture) => {
    s.servers.push(await (dnsmasq ? startDnsmasq(s.leader, ...dnsmasq) : listen(s.leader, port)))
    if (isRouted) await sh(client, `ip route add ${s.address} via ${subnets.wan.router}`)
    const ports = [{ name: "udp", port, protocol: "UDP" }]
    await s.lab.kube.apply({ ...slice(s.name, [{ address: s.leader.address, node: s.leader.name }]), ports })
    await s.announceByLayer2({}, { ...ownEndpoints, ports })
  }

  const unreached = /does not answer from the lab's client; it works from the nodes$/
  const asymmetric = /requests arrive on eth0 of node-\d, and replies leave by vpn\d+$/

  return {
    "only-nodes-blocked": {
      verdict: "works",
      line: /from the lab's client, with \d warning/,
      build: filtered((s) => s.leader, `ip daddr ADDRESS ip saddr != ${client.address} drop`),
    },
    "proxy-on-the-way": { verdict: "unknown", line: /no announcing node saw it/, build: routed(proxy) },
    "other-host-in-arp-cache": {
      verdict: "certain address-used-by-another-host",
      async build(s) {
        await proxy(s)
        const mac = `$(ip netns exec ${router.namespace} cat /sys/class/net/eth0/address)`
        await sh(client, `ip neighbor replace ${s.address} dev eth0 lladdr ${mac}`)
        await s.announceByLayer2()
      },
    },
    "client-isolated": {
      verdict: "probable client-requests-lost",
      build: filtered(() => bridge, `ip saddr ${client.address} ip daddr ADDRESS drop`),
    },
    "only-nodes-admitted": {
      verdict: "probable node-drops-traffic",
      line: /receives requests for TCP port 80 and does not reply/,
      build: filtered((s) => s.leader, `ip daddr ADDRESS ip saddr ${client.address} drop`),
    },
    "ipv6-client-rejected": {
      verdict: "probable node-refuses-traffic",
      build: filtered(
        (s) => s.leader,
        `ip6 daddr ADDRESS ip6 saddr ${client.address6} reject with tcp reset`,
        "2001:db8:1::304",
      ),
    },
    "vpn-takes-replies": {
      verdict: "probable client-replies-lost",
      line: asymmetric,
      fix: /remove the route or rule/,
      build: routed(vpn),
    },
    "vpn-and-named-client": { verdict: "unknown", from: subnets.wan.client, line: asymmetric, build: routed(vpn) },
    "healthy-nat": { verdict: "works", line: /from the lab's client/, build: routed(nat) },
    "nat-and-lost-replies": {
      verdict: "probable client-replies-lost",
      build: routed(nat, (s) => s.filter(bridge, `ip saddr ${s.address} ip daddr ${router.address} drop`)),
    },
    "client-outside-source-ranges": {
      verdict: "unknown",
      line: unreached,
      async build(s) {
        await s.filter(s.leader, `ip daddr ${s.address} ip saddr != 192.0.2.0/28 drop`)
        await s.announceByLayer2({}, { loadBalancerSourceRanges: ["192.0.2.0/28"] })
      },
    },
    "router-blocks-client": { verdict: "unknown", line: unreached, build: routed(block) },
    "conflict-behind-router": {
      verdict: "certain address-used-by-another-host",
      build: routed((s) => sh(bridge, `ip address add ${s.address}/24 dev lan`)),
    },
    "not-meant-for-client": { verdict: "works", from: "nodes", line: /from the nodes/, build: routed(block) },
    "dns-answers": { verdict: "works", line: /from the lab's client/, build: udp(53, true, []) },
    "dns-for-own-subnet": {
      verdict: "unknown",
      line: /does not answer from the lab's client; the nodes cannot test it$/,
      build: udp(53, true, ["--local-service"]),
    },
    "dns-hangs": { verdict: "probable dns-unanswered", build: udp(53, false) },
    "silent-udp": { verdict: "unknown", from: "nodes", line: /no answer was expected$/, build: udp(5_000, true) },
    "application-only-on-ipv4": {
      verdict: "certain endpoints-refuse",
      line: /works over IPv4, but not over IPv6/,
      fix: /listen on "::"/,
      async build(s) {
        const { lab, name, id, leader, address, servers } = s
        const [port, address6] = [8_000 + id, "2001:db8:1::305"]
        servers.push(await listen(leader, port, "0.0.0.0"))
        await sh(
          client,
          `ip route add ${address} via ${subnets.wan.router}; ip route add ${address6} via ${subnets.wan6.router}`,
        )
        const six = slice(name, [{ address: leader.address6, node: leader.name }], port)
        await lab.kube.apply(slice(name, [{ address: leader.address, node: leader.name }], port))
        await lab.kube.apply({ ...six, metadata: { ...six.metadata, name: `${name}-six` }, addressType: "IPv6" })
        await s.announceDualStack(address6, { ...ownEndpoints, ports: [{ name: "http", port }] })
      },
    },
    "stray-packet": {
      verdict: "works",
      line: /from the lab's client, with \d warning/,
      async build(s) {
        await s.addSegment()
        const [gateway, own] = [`10.${s.id}.0.254`, `10.${s.id}.1.2`]
        await s.plug(router, s.link, `${gateway}/24`)
        await sh(router, `ip route add ${own} via ${subnets.wan.client}`)
        await sh(s.leader, `ip route add ${own} via ${gateway}; sysctl -qw net.ipv4.conf.${s.link}.rp_filter=1`)
        await s.announceByLayer2({ interfaces: [s.link] })
        await sh(
          client,
          `ip address add ${own}/32 dev wan; ip route add ${s.address} via ${subnets.wan.router} src ${own}`,
        )
        // The filter would drop clients in this network, and does drop one packet from the lab's usual source.
        await sh(s.leader, `ip route add 10.${s.id}.2.0/24 via ${router.address}`)
        const node = `10.${s.id}.0.${s.lab.layout.nodes.indexOf(s.leader) + 1}`
        await sh(
          client,
          `ip route add ${node} via ${subnets.wan.router} src ${subnets.wan.client}; bash -c 'echo > /dev/udp/${node}/9'`,
        )
      },
    },
    "placeholder-endpoint": {
      verdict: "works",
      // A probe of the placeholder would leave a warning.
      line: /from the lab's client$/,
      async build(s) {
        await s.lab.kube.apply(slice(s.name, [{ address: "203.0.113.192" }], 9_999))
        await s.announceByLayer2({}, ownEndpoints)
      },
    },
  }
}
