import { spawn } from "node:child_process"
import type { Host, LabLayout } from "../../../lab/layout.ts"
import { slice } from "./broken-services.ts"
import { type Fixture, listen } from "./fixture.ts"
import { rule, sh } from "./injected-faults.ts"
import { ownEndpoints, type ReportedFault } from "./reported-faults.ts"

type Change = (s: Fixture) => Promise<unknown>

/** Faults that one handshake does not show, and healthy set-ups that resemble them. The client is behind the router. */
export function connectionFaults({
  nodes,
  router,
  client,
  subnets,
}: LabLayout): Readonly<Record<string, ReportedFault>> {
  const isIpv6 = (s: Fixture) => s.address.includes(":")
  const toAddress = (s: Fixture) => `${isIpv6(s) ? "ip6" : "ip"} daddr ${s.address}`
  const others = (s: Fixture) => nodes.filter((node) => node !== s.leader)
  const build =
    (kind: "layer2" | "layer2-ipv6" | "bgp", changes: readonly Change[], spec: object = {}) =>
    async (s: Fixture) => {
      if (kind !== "layer2") s.address = kind === "bgp" ? `198.51.100.${100 + s.id}` : `2001:db8:1::4:${s.id}`
      await sh(client, `ip route add ${s.address} via ${subnets[isIpv6(s) ? "wan6" : "wan"].router}`)
      for (const change of changes) await change(s)
      await (kind === "bgp" ? s.announceByBgp("router", s.address, spec) : s.announceByLayer2({}, spec))
    }
  const forward = (host: Host, s: Fixture, text: string) =>
    rule(host, "inet", "forward", text, `scenario${s.id}`).inject()
  const onRouter = (text: string) => (s: Fixture) => forward(router, s, `${toAddress(s)} ${text}`)
  const translate = (host: Host, s: Fixture, hook: string, text: string) =>
    sh(host, `nft 'table ip nat${s.id} { chain ${hook} { type nat hook ${hook} priority 0; ${text}; }; }'`)
  const nat: Change = (s) =>
    translate(router, s, "postrouting", `ip saddr ${subnets.wan.client} ${toAddress(s)} masquerade fully-random`)

  /** The nodes send their replies straight to the client. */
  async function bypass(s: Fixture) {
    const [ip, from, via] = isIpv6(s)
      ? ["ip -6", subnets.wan6.client, client.address6]
      : ["ip", subnets.wan.client, client.address]
    for (const node of nodes)
      await sh(
        node,
        `${ip} route add ${from} via ${via} table ${s.id}; ${ip} rule add from ${s.address} lookup ${s.id}`,
      )
  }
  const invalid = onRouter("ct state invalid drop")
  const stalls = {
    verdict: "probable client-handshake-stalls",
    line: /only the first packet of a connection reaches node-\d$/,
    fix: /^On the router, accept .* "invalid"$/,
  } as const

  /** Each node spreads connections over two endpoints, as kube-proxy does. */
  const proxy = (choice: "random" | "inc") => async (s: Fixture) => {
    const pods = others(s).map(({ name, address }) => ({ address, node: name }))
    await s.lab.kube.apply(slice(s.name, pods))
    const map = pods.map(({ address }, i) => `${i} : ${address}`).join()
    for (const node of nodes) {
      await sh(node, "sysctl -qw net.ipv4.conf.eth0.forwarding=1")
      await translate(node, s, "prerouting", `${toAddress(s)} dnat to numgen ${choice} mod 2 map { ${map} }`)
      await translate(node, s, "postrouting", `ct original ${toAddress(s)} masquerade`)
    }
  }
  /** Loses what the nodes forward to one endpoint. Their own connections to it work. */
  const loseOneWay =
    (match = "") =>
    async (s: Fixture) => {
      const text = `ct direction original ct original ${toAddress(s)} ip daddr ${others(s)[0]?.address} ${match} drop`
      for (const node of nodes) await forward(node, s, text)
    }
  const unreliable = {
    verdict: "probable some-connections-fail",
    line: /is unreliable at \S+ \(\d+ of \d+ connections fails?\)/,
  } as const

  const pinRouter: Change = (s) => {
    const mac = `$(ip netns exec ${others(s)[0]?.namespace} cat /sys/class/net/eth0/address)`
    return sh(router, `ip neighbor replace ${s.address} dev eth0 lladdr ${mac} nud permanent`)
  }

  /** As with the policy Local, a node without a Pod drops the packets. */
  async function dropElsewhere(s: Fixture) {
    for (const node of others(s)) await s.filter(node, `${toAddress(s)} drop`)
  }

  const onLeader = (ports: readonly object[]) => (s: Fixture) =>
    s.lab.kube.apply({ ...slice(s.name, [{ address: s.leader.address, node: s.leader.name }]), ports })
  const http = { name: "http", protocol: "TCP", port: 80 }

  /** Builds a Service with the policy Local, whose server runs on the leader. */
  function serve(
    kind: "layer2" | "bgp",
    ports: readonly (typeof http)[],
    changes: readonly Change[],
    onConnect?: string,
  ) {
    async function start(s: Fixture) {
      for (const { port } of ports)
        if (port !== http.port) s.servers.push(await listen(s.leader, port, "::", onConnect))
    }
    return build(kind, [start, onLeader(ports), ...changes], { ...ownEndpoints, externalTrafficPolicy: "Local", ports })
  }

  const tcp = (port: number) => ({ name: `tcp-${port}`, protocol: "TCP", port })
  const udp = (port: number) => ({ name: `udp-${port}`, protocol: "UDP", port })
  const healthy = { verdict: "works", line: /works at \S+ from the lab's client$/ } as const
  const oneWay = { verdict: "unknown", line: /no answer was expected; datagrams .* client reach node-\d$/ } as const

  /** The router itself is another client, with an address of its own. */
  async function otherClient(s: Fixture) {
    const own = `10.${s.id}.0.1`
    await sh(router, `ip address add ${own}/32 dev lo`)
    for (const node of nodes) await sh(node, `ip route add ${own} via ${router.address}`)
    const script = `setInterval(() => net.connect({ host: "${s.address}", port: 80, localAddress: "${own}" }).on("error", () => 0).end(), 20)`
    s.servers.push(
      spawn("ip", ["netns", "exec", router.namespace, process.execPath, "-e", script], { stdio: "ignore" }),
    )
  }

  return {
    "invalid-layer2": { ...stalls, build: build("layer2", [bypass, invalid]) },
    "invalid-ipv6": { ...stalls, build: build("layer2-ipv6", [bypass, invalid]) },
    "invalid-bgp": { ...stalls, build: build("bgp", [bypass, invalid]) },
    "invalid-is-reset": {
      ...stalls,
      build: build("bgp", [bypass, onRouter("ct state invalid meta l4proto tcp reject with tcp reset")]),
    },
    "node-passes-only-syn": {
      verdict: "probable node-drops-traffic",
      line: /passes on only the first packet/,
      build: build("layer2", [(s) => s.filter(s.leader, `${toAddress(s)} tcp flags ack drop`)]),
    },
    "healthy-bypass": { ...healthy, build: build("bgp", [bypass]) },
    "healthy-stateful-router": { ...healthy, build: build("bgp", [invalid]) },
    "healthy-greeting": { ...healthy, build: serve("layer2", [tcp(7_001)], [], 'c.write("hello")') },
    "healthy-reset": { ...healthy, build: serve("bgp", [tcp(7_002)], [], "c.resetAndDestroy()") },
    "healthy-never-closes": { ...healthy, build: serve("layer2", [tcp(7_003)], [nat], "0") },

    "one-way-layer2": { ...unreliable, build: build("layer2", [proxy("random"), loseOneWay()], ownEndpoints) },
    "one-way-bgp": { ...unreliable, build: build("bgp", [proxy("random"), loseOneWay()], ownEndpoints) },
    "one-way-in-turns": { ...unreliable, build: build("layer2", [proxy("inc"), loseOneWay()], ownEndpoints) },
    "one-way-from-nodes": {
      ...unreliable,
      from: "nodes",
      build: build("layer2", [proxy("inc"), loseOneWay()], ownEndpoints),
    },
    "one-way-is-narrow": {
      verdict: "probable large-packets-lost",
      build: build("layer2", [proxy("inc"), loseOneWay("meta length > 1400")], ownEndpoints),
    },
    "healthy-rate-limit": {
      ...healthy,
      build: build("bgp", [
        onRouter(`ip saddr ${subnets.wan.client} ct state new limit rate over 2/second burst 8 packets reject`),
      ]),
    },
    "healthy-busy-nat": { ...healthy, build: build("layer2", [proxy("random"), nat, otherClient], ownEndpoints) },
    "healthy-bgp-nat": { ...healthy, build: build("bgp", [proxy("random"), nat], ownEndpoints) },

    "old-arp-entry": {
      verdict: "probable client-reaches-wrong-node",
      line: /requests arrive on eth0 of node-\d, which does not announce the address$/,
      fix: /^On the router, delete the ARP entry/,
      build: build("layer2", [pinRouter, dropElsewhere]),
    },
    "old-static-route": {
      verdict: "probable client-reaches-wrong-node",
      fix: /^Remove the route/,
      build: serve(
        "bgp",
        [http],
        [dropElsewhere, (s) => sh(router, `ip route add ${s.address} via ${others(s)[0]?.address} metric 1`)],
      ),
    },
    "route-not-installed": {
      verdict: "probable router-does-not-forward",
      fix: /in the routing table/,
      build: build("bgp", [(s) => sh(router, `ip route add blackhole ${s.address} metric 1`)]),
    },
    "one-port-of-two": {
      verdict: "probable node-drops-traffic",
      line: /^\S+ does not answer on TCP port 7004 at /,
      build: serve("layer2", [http, tcp(7_004)], [(s) => s.filter(s.leader, `${toAddress(s)} tcp dport 7004 drop`)]),
    },
    "dns-only-tcp": { verdict: "works", line: /with 1 warning$/, build: serve("layer2", [tcp(53)], []) },

    "healthy-vpn": { ...oneWay, build: serve("layer2", [udp(7_005)], [nat]) },
    "healthy-bgp-vpn": { ...oneWay, build: serve("bgp", [udp(7_006)], []) },
    "node-drops-vpn": {
      ...oneWay,
      build: serve("layer2", [udp(7_008)], [(s) => s.filter(s.leader, `${toAddress(s)} drop`)]),
    },
    "vpn-is-blocked": {
      verdict: "unknown",
      line: /receives nothing from the lab's client/,
      build: serve("layer2", [udp(7_007)], [onRouter("drop")]),
    },
    "client-lacks-ipv6": {
      verdict: "works",
      line: /works over IPv4 at \S+ from the lab's client; IPv6 was not tested$/,
      async build(s) {
        const address6 = `2001:db8:1::4:${s.id}`
        await sh(client, `ip route add unreachable ${address6}`)
        await sh(s.leader, `ip route append local ${address6} dev lo`)
        await s.announceDualStack(address6, {})
      },
    },
  }
}
