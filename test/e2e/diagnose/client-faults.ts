import type { LabLayout } from "../../../lab/layout.ts"
import { slice } from "./broken-services.ts"
import { type Fixture, listen } from "./fixture.ts"
import { sh } from "./injected-faults.ts"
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
    "vpn-takes-replies": { verdict: "probable client-replies-lost", line: asymmetric, build: routed(vpn) },
    "vpn-and-named-client": { verdict: "unknown", from: subnets.wan.client, line: asymmetric, build: routed(vpn) },
    "healthy-nat": { verdict: "works", line: /from the lab's client/, build: routed(nat) },
    "nat-and-lost-replies": {
      verdict: "probable client-replies-lost",
      build: routed(nat, (s) => s.filter(bridge, `ip saddr ${s.address} ip daddr ${router.address} drop`)),
    },
    "client-outside-source-ranges": {
      verdict: "works",
      line: /from the nodes/,
      build: (s) => s.announceByLayer2({}, { loadBalancerSourceRanges: ["192.0.2.0/28"] }),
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
