import type { LabLayout } from "../../../lab/layout.ts"
import { peer, pool, service } from "./broken-services.ts"
import { type Fixture, listen } from "./fixture.ts"
import { rule, sh } from "./injected-faults.ts"
import { filtered, ownEndpoints, type ReportedFault } from "./reported-faults.ts"

/** Faults of packet size, forwarding and routing, and healthy set-ups that resemble them. */
export function pathFaults({
  nodes,
  router,
  client,
  switch: bridge,
  subnets,
}: LabLayout): Readonly<Record<string, ReportedFault>> {
  const proxied = (change: (s: Fixture, endpoint: string) => Promise<void>) => async (s: Fixture) => {
    await change(s, await s.addProxy())
    await s.announceByLayer2({ interfaces: [s.link] }, ownEndpoints)
  }

  /** Sets the MTU of the leader's switch port, and that of the nodes. */
  const withMtu = (port: number, own: number) => async (s: Fixture) => {
    await s.addSegment()
    await sh(bridge, `ip link set ${s.leader.name}-${s.link} mtu ${port}`)
    for (const node of nodes) await sh(node, `ip link set ${s.link} mtu ${own}`)
    await s.announceByLayer2({ interfaces: [s.link] })
  }

  return {
    "narrow-switch-port": {
      report: "hcloud-k8s/terraform-hcloud-kubernetes#450",
      verdict: "probable large-packets-lost",
      line: /packets of 1500 bytes from node-\d to node-\d are lost/,
      build: withMtu(1_450, 1_500),
    },
    "narrow-ipv6-path": {
      report: "cilium/cilium#34380",
      verdict: "probable large-packets-lost",
      build: filtered(() => bridge, "ip6 daddr ADDRESS meta length > 1400 drop", "2001:db8:1::303"),
    },
    "narrow-tunnel": {
      report: "projectcalico/calico#12432",
      verdict: "probable large-packets-lost",
      async build(s) {
        await s.announceByBgp()
        await s.filter(s.leader, `ip daddr ${s.address} meta length > 1450 drop`)
      },
    },
    "healthy-small-mtu": { verdict: "works", build: withMtu(1_400, 1_400) },
    "healthy-jumbo-nodes": { verdict: "works", build: withMtu(1_500, 9_000) },
    "healthy-strict-firewall": {
      verdict: "works",
      build: filtered((s) => s.leader, "ip daddr ADDRESS tcp flags syn ip length != { 40, 60 } drop"),
    },
    "healthy-path-mtu-discovery": {
      verdict: "works",
      build: proxied((s, endpoint) => sh(s.leader, `ip route add ${endpoint} dev ${s.link} mtu lock 1300`)),
    },
    "forwarding-off": {
      report: "openshift/openshift-docs#83087",
      verdict: "probable forwarding-off",
      fix: /^Turn it on/,
      build: proxied((s) => sh(s.leader, `sysctl -qw net.ipv4.conf.${s.link}.forwarding=0`)),
    },
    "forward-policy-drop": {
      report: "kubernetes/kubernetes#39823",
      verdict: "probable node-drops-traffic",
      build: proxied((s) => rule(s.leader, "inet", "forward", `iifname ${s.link} drop`, `scenario${s.id}`).inject()),
    },
    "proxy-misses-local-pod": {
      report: "kubernetes/kubernetes#99299",
      verdict: "probable node-drops-traffic",
      async build(s) {
        await s.addEndpoint(s.leader)
        await s.announceByBgp("router", undefined, { ...ownEndpoints, externalTrafficPolicy: "Local" })
        await s.filter(s.leader, `ip daddr ${s.address} drop`)
      },
    },
    "only-the-gateway": {
      report: "metallb/metallb#772",
      verdict: "certain address-of-a-router",
      line: /has no address: 192\.0\.2\.1 is also the /,
      async build({ lab, name }) {
        await lab.kube.apply(pool(name, `${router.address}/32`))
        await lab.kube.apply(service(name, { annotations: { "address-pool": name } }))
      },
    },
    "left-by-kube-vip": {
      report: "harvester/harvester#11122",
      verdict: "certain node-kernel-answers",
      async build(s) {
        await s.addSegment()
        await s.announceByLayer2({ interfaces: [s.link] })
        await sh(nodes.find((node) => node !== s.leader) ?? client, `ip address add ${s.address}/32 dev ${s.link}`)
      },
    },
    "far-router-wants-ttl-255": {
      report: "metallb/metallb#3038",
      verdict: "probable bgp-filtered",
      async build(s) {
        s.servers.push(await listen(client, 2_179))
        await s.filter(client, "tcp dport 2179 ip ttl != 255 drop")
        await s.lab.kube.apply(peer(s.name, { peerAddress: subnets.wan.client, peerPort: 2_179 }))
        await s.announceByBgp(s.name)
      },
    },
    "client-in-pod-block": {
      verdict: "certain no-return-route",
      from: "198.19.0.5",
      async build(s) {
        await sh(s.leader, `ip route add 198.19.0.0/16 via ${router.address}; ip route add blackhole 198.19.0.0/26`)
        await s.announceByLayer2()
      },
    },
    "ipv6-client": {
      verdict: "unknown",
      line: /the route back to an IPv6 client is not checked/,
      from: "2001:db8:9::1",
      build: (s) => s.announceByBgp("router", "2001:db8:2::78"),
    },
  }
}
