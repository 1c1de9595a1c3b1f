import type { DiagnosisCause } from "../../../diagnosis/diagnosis.ts"
import type { LabLayout } from "../../../lab/layout.ts"
import { bgp, peer, pool, service, slice } from "./broken-services.ts"
import { rule, sh } from "./injected-faults.ts"
import { interceptWithTc, listen, type Fixture } from "./fixture.ts"

export interface ReportedFault {
  /** The public report, as a GitHub issue, after which the fault is modelled. */
  readonly report?: string
  /** The right verdict. A cause that the probes cannot prove must be `probable`. */
  readonly verdict: `${"certain" | "probable"} ${DiagnosisCause}` | "unknown" | "works"
  readonly line?: RegExp
  /** Must match the first fix. */
  readonly fix?: RegExp
  readonly from?: string
  readonly build: (scenario: Fixture) => Promise<void>
}

export const ownEndpoints = { selector: null }

/** Builds a layer 2 Service with a firewall rule on a host. `ADDRESS` in the rule stands for the Service's address. */
export const filtered =
  (host: (s: Fixture) => LabLayout["client"], text: string, address?: string) => async (s: Fixture) => {
    s.address = address ?? s.address
    await s.filter(host(s), text.replace("ADDRESS", s.address))
    await s.announceByLayer2()
  }

/** Services by name. They are independent, so that one lab can hold them all. */
export function reportedFaults({
  nodes,
  router,
  client,
  switch: bridge,
  subnets,
}: LabLayout): Readonly<Record<string, ReportedFault>> {
  const others = (s: Fixture) => nodes.filter((node) => node !== s.leader)
  async function withPeer(s: Fixture, spec: object) {
    await s.lab.kube.apply(peer(s.name, spec))
    await s.announceByBgp(s.name)
  }

  const secondCard = (subnet: number) => async (s: Fixture) => {
    await s.addSegment()
    await s.plug(s.leader, `${s.link}b`, `10.${s.id}.${subnet}.50/24 metric 200`)
    await sh(s.leader, `sysctl -qw net.ipv4.conf.${s.link}b.rp_filter=1`)
    await s.announceByLayer2()
  }

  /** The lab's nodes serve the address themselves. With kube-proxy, the request would be lost on its way to the Pod. */
  const loseForwarded = (s: Fixture) => s.filter(s.leader, `ip daddr ${s.address} drop`)
  async function guarded(s: Fixture) {
    await s.filter(s.leader, `ip daddr ${s.address} ip saddr != ${client.address} drop`)
    await s.announceByLayer2({}, { loadBalancerSourceRanges: [`${client.address}/32`] })
  }

  return {
    "invented-range": {
      report: "metallb/metallb#2109",
      verdict: "unknown",
      line: /outside all subnets of the nodes/,
      build(s) {
        s.address = "172.25.26.12"
        return s.announceByLayer2()
      },
    },
    "leader-in-other-vlan": {
      report: "metallb/metallb#484",
      verdict: "probable node-in-other-subnet",
      async build(s) {
        await s.addSegment(others(s))
        await s.announceByLayer2()
      },
    },
    "two-subnets-one-wire": {
      report: "metallb/metallb#465",
      verdict: "certain several-interfaces-answer",
      build: secondCard(1),
    },
    "card-without-carrier": {
      report: "metallb/metallb#2026",
      verdict: "certain interface-down",
      async build(s) {
        await s.addSegment()
        await sh(bridge, `ip link set ${s.leader.name}-${s.link} down`)
        await s.announceByLayer2()
      },
    },
    "wrong-interface": {
      report: "metallb/metallb#597",
      verdict: "certain interface-in-other-subnet",
      async build(s) {
        await s.addSegment()
        await s.announceByLayer2({ interfaces: ["eth0"] })
      },
    },
    "port-security": {
      report: "metallb/metallb#536",
      verdict: "probable client-replies-lost",
      build: filtered(() => bridge, "ip saddr ADDRESS drop"),
    },
    "port-prohibited": {
      report: "metallb/metallb#1953",
      verdict: "probable node-refuses-traffic",
      build: filtered((s) => s.leader, "ip daddr ADDRESS tcp dport 80 reject with icmp type admin-prohibited"),
    },
    "multicast-snooping": {
      report: "cilium/cilium#44311",
      verdict: "certain arp-broadcasts-lost",
      build: filtered(() => bridge, "ether daddr 33:33:ff:00:03:01 drop", "2001:db8:1::301"),
    },
    "ndp-filtered": {
      report: "geerlingguy/ansible-role-firewall#113",
      verdict: "certain arp-replies-lost",
      build: filtered(() => bridge, "icmpv6 type nd-neighbor-advert @th,176,16 0x302 drop", "2001:db8:1::302"),
    },
    "no-link-local": {
      report: "metallb/metallb#1680",
      verdict: "certain interface-unusable",
      async build(s) {
        await s.addSegment()
        await sh(s.leader, `sysctl -qw net.ipv6.conf.${s.link}.disable_ipv6=1`)
        s.address = "2001:db8:7::200"
        await s.announceByLayer2({ interfaces: [s.link] })
      },
    },
    "broadcast-address": {
      report: "igou-io/igou-kubernetes#873",
      verdict: "certain address-is-broadcast",
      build(s) {
        s.address = "192.0.2.255"
        return s.announceByLayer2()
      },
    },
    "remote-pod": {
      report: "metallb/metallb#835",
      verdict: "probable endpoints-unreachable-from-node",
      async build(s) {
        await s.filter(bridge, `tcp dport ${await s.addEndpoint(others(s)[0] ?? client)} drop`)
        await loseForwarded(s)
        await s.announceByLayer2({}, ownEndpoints)
      },
    },
    "policy-for-service-port": {
      report: "rwlove/home-ops#11516",
      verdict: "probable endpoints-silent",
      async build(s) {
        await s.filter(s.leader, `tcp dport ${await s.addEndpoint(s.leader)} drop`)
        await loseForwarded(s)
        await s.announceByLayer2({}, ownEndpoints)
      },
    },
    "pod-without-speaker": {
      report: "metallb/metallb#322",
      verdict: "certain no-speaker",
      line: /the speaker on node-9 is not running/,
      async build(s) {
        await s.lab.kube.apply(slice(s.name, [{ address: client.address, node: "node-9" }]))
        await s.announceByLayer2({ nodeSelectors: [] }, { ...ownEndpoints, externalTrafficPolicy: "Local" })
      },
    },
    "asymmetric-route": {
      report: "metallb/metallb#2727",
      verdict: "certain reverse-path-filter",
      from: subnets.wan.client,
      async build(s) {
        await s.addSegment()
        await sh(s.leader, `sysctl -qw net.ipv4.conf.${s.link}.rp_filter=1`)
        await s.announceByLayer2()
      },
    },
    "no-default-route": {
      report: "metallb/metallb#490",
      verdict: "certain no-return-route",
      from: "198.18.0.1",
      build: (s) => s.announceByBgp(),
    },
    "one-node-without-rule": {
      report: "metallb/metallb#126",
      line: /is unreliable at \S+ \(1 of 3 nodes fails\)/,
      verdict: "probable node-drops-traffic",
      async build(s) {
        await s.announceByBgp()
        await sh(s.leader, `ip route replace blackhole ${s.address} table local`)
      },
    },
    "ipv6-route-missing": {
      report: "metallb/metallb#1402",
      verdict: "probable router-has-no-route",
      async build(s) {
        await sh(router, "ip route add throw 2001:db8:2::77 metric 1")
        await s.announceByBgp("router", "2001:db8:2::77")
      },
    },
    "wrong-source-address": {
      report: "kubernetes-retired/cloud-provider-equinix-metal#178",
      verdict: "probable bgp-filtered",
      async build(s) {
        await sh(client, "ip address add 192.0.2.101/24 dev eth0")
        await s.filter(client, "tcp dport 179 ip saddr != 10.0.0.0/8 drop")
        await withPeer(s, { peerAddress: "192.0.2.101" })
      },
    },
    "multihop-without-route": {
      report: "kubernetes-retired/cloud-provider-equinix-metal#43",
      verdict: "certain bgp-no-route-to-router",
      build: (s) => withPeer(s, { peerAddress: "169.254.255.1", ebgpMultiHop: true }),
    },
    "session-held-by-calico": {
      report: "metallb/metallb#114",
      verdict: "probable bgp-refused-by-router",
      async build(s) {
        s.servers.push(await listen(client, 1_179))
        await withPeer(s, { peerAddress: client.address, peerPort: 1_179 })
      },
    },

    "two-cards-one-subnet": {
      verdict: "certain several-interfaces-answer",
      line: /answers on eth\d+ and eth\d+b, and the reverse path filter/,
      build: secondCard(0),
    },
    "one-port-of-two": {
      verdict: "probable node-drops-traffic",
      line: /TCP port 80 times out/,
      async build(s) {
        s.servers.push(await listen(s.leader, 443))
        await s.filter(s.leader, `ip daddr ${s.address} tcp dport 80 drop`)
        await s.announceByLayer2(
          {},
          {
            ports: [
              { name: "https", port: 443, targetPort: "https" },
              { name: "http", port: 80 },
            ],
          },
        )
      },
    },
    "unknown-target-port": {
      verdict: "certain port-has-no-endpoints",
      build: (s) =>
        s.announceByLayer2(
          {},
          {
            ports: [
              { name: "http", port: 80 },
              { name: "admin", port: 81, targetPort: "admn" },
            ],
          },
        ),
    },
    "udp-closed": {
      verdict: "probable udp-port-closed",
      async build(s) {
        const ports = [{ name: "dns", port: 53, protocol: "UDP" }]
        await s.lab.kube.apply({ ...slice(s.name, [{ address: s.leader.address }]), ports })
        await s.announceByLayer2({}, { ...ownEndpoints, ports })
      },
    },
    "bridge-port": {
      verdict: "certain interface-is-port",
      line: /eth\d+ on node-\d is a port of br1/,
      async build(s) {
        await s.addSegment()
        await sh(
          s.leader,
          `ip link add br1 up type bridge; ip link set ${s.link} master br1; ip address add 10.${s.id}.0.50/24 dev br1`,
        )
        await s.announceByLayer2({ interfaces: [s.link] })
      },
    },
    "lost-unnumbered-segment": {
      verdict: "probable segment-split",
      async build(s) {
        await s.addSegment()
        for (const node of nodes) await sh(node, `ip -4 address flush dev ${s.link}`)
        await sh(bridge, `ip link set ${s.leader.name}-${s.link} nomaster`)
        await s.announceByLayer2({ interfaces: [s.link] })
      },
    },
    "unnumbered-with-loose-filter": {
      verdict: "certain reverse-path-filter",
      line: /which has no IPv4 address/,
      async build(s) {
        await s.addSegment()
        for (const node of nodes)
          await sh(node, `ip -4 address flush dev ${s.link}; sysctl -qw net.ipv4.conf.${s.link}.rp_filter=2`)
        await s.announceByLayer2({ interfaces: [s.link] })
      },
    },
    "aggregate-with-policy-local": {
      report: "metallb/metallb#2811",
      verdict: "probable aggregate-from-other-nodes",
      async build({ lab, name, leader }) {
        const annotations = { "address-pool": name }
        const local = service(name, { annotations, spec: { ...ownEndpoints, externalTrafficPolicy: "Local" } })
        const objects = [
          pool(name, "198.51.100.240/30"),
          bgp(name, { peers: ["router"], aggregationLength: 30 }),
          local,
        ]
        const neighbor = service(`${name}-neighbor`, { annotations })
        for (const object of [...objects, neighbor, slice(name, [{ address: leader.address, node: leader.name }])])
          await lab.kube.apply(object)
      },
    },
    "router-isolates-segment": {
      verdict: "works",
      line: /from the lab's client/,
      async build(s) {
        await s.announceByBgp()
        await rule(router, "inet", "forward", `iifname eth0 ip daddr ${s.address} drop`, `scenario${s.id}`).inject()
      },
    },
    "client-beside-the-nodes": {
      verdict: "unknown",
      line: /stateful firewall/,
      from: client.address,
      build: (s) => s.announceByBgp(),
    },
    "outside-all-subnets": {
      verdict: "probable pool-outside-node-subnets",
      build: filtered((s) => s.leader, "ip daddr ADDRESS drop", "172.25.27.1"),
    },
    "bgp-in-own-subnet": {
      verdict: "certain bgp-pool-in-node-subnet",
      build: (s) => s.announceByBgp("router", s.address),
    },
    "healthy-second-segment": {
      verdict: "works",
      async build(s) {
        await s.addSegment()
        await s.announceByLayer2()
      },
    },
    "client-admitted": {
      verdict: "unknown",
      line: /loadBalancerSourceRanges excludes the nodes/,
      from: client.address,
      build: guarded,
    },
    "client-not-admitted": { verdict: "certain client-not-in-source-ranges", from: subnets.wan.client, build: guarded },
    "pool-in-wrong-namespace": {
      verdict: "certain resource-in-wrong-namespace",
      async build({ lab, name, address }) {
        await lab.kube.apply({ ...pool(name, `${address}/32`), metadata: { name, namespace: "default" } })
        await lab.kube.apply(service(name, { annotations: { "address-pool": name } }))
      },
    },
    "ebpf-data-plane": {
      verdict: "works",
      // A lost probe would leave a warning.
      line: /from the lab's client$/,
      async build(s) {
        for (const node of nodes) await sh(node, interceptWithTc("eth0", s.address))
        await s.announceByLayer2()
      },
    },
    "vrrp-backup": {
      verdict: "certain interface-unusable",
      line: /vrrp\.51 on node-\d has the MAC address of a virtual machine or of a VRRP router/,
      fix: /Replace vrrp\.51 with its parent interface/,
      async build(s) {
        await s.addSegment()
        await sh(s.leader, `ip link add link ${s.link} name vrrp.51 address 00:00:5e:00:01:33 up type macvlan`)
        await s.announceByLayer2({ interfaces: ["vrrp.51"] })
      },
    },
  }
}
