import { type ChildProcess, spawn } from "node:child_process"
import type { TestLab } from "../../../lab/lab.ts"
import type { LabObject } from "../../../lab/kube.ts"
import type { Host } from "../../../lab/layout.ts"
import { nextOutput } from "../../support/next-output.ts"
import { until } from "../../support/until.ts"
import { bgp, layer2, pool, service, slice } from "./broken-services.ts"
import { rule, sh } from "./injected-faults.ts"

/**
 * Starts a TCP server and a silent UDP socket on `port`. The caller kills the process.
 * @param onConnect The code that handles the connection `c`.
 */
export async function listen(host: Host, port: number, bind = "::", onConnect = "c.destroy()"): Promise<ChildProcess> {
  const server = `net.createServer({ allowHalfOpen: true }, (c) => (c.on("error", () => 0), ${onConnect}))`
  const script = `dgram.createSocket("udp4").bind(${port}); ${server}.listen(${port}, "${bind}", () => console.log())`
  const child = spawn("ip", ["netns", "exec", host.namespace, process.execPath, "-e", script], {
    stdio: ["ignore", "pipe", "inherit"],
  })
  await nextOutput(child.stdout, `the server for port ${port} on ${host.name}`)
  return child
}

/** Starts a DNS server without an upstream. The caller kills the process. */
export async function startDnsmasq(host: Host, ...flags: readonly string[]): Promise<ChildProcess> {
  const command = ["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", ...flags]
  const child = spawn("ip", ["netns", "exec", host.namespace, ...command])
  let log = ""
  child.stderr.on("data", (data: Buffer) => void (log += data))
  // It logs this only after it has bound its sockets.
  await until(() => log.includes("started") || child.stderr.closed, `dnsmasq on ${host.name}`)
  if (!log.includes("started")) throw new Error(`dnsmasq did not start on ${host.name}: ${log.trim()}`)
  return child
}

/** Builds one Service in a shared lab, with a pool, an address and, if needed, a segment of its own. */
export class Fixture {
  readonly lab: TestLab
  readonly name: string
  readonly id: number
  /** The node that announces by layer 2. */
  readonly leader: Host
  /** The name of the interfaces that `addSegment` creates. */
  readonly link: string
  readonly servers: ChildProcess[] = []
  address: string

  constructor(lab: TestLab, name: string, id: number) {
    this.lab = lab
    this.name = name
    this.id = id
    this.leader = lab.layout.nodes[id % lab.layout.nodes.length] ?? lab.layout.client
    this.link = `eth${id}`
    this.address = `192.0.2.${20 + id}`
  }

  /** Connects the nodes and the client to a new segment, and moves the address into its subnet. */
  async addSegment(nodes = this.lab.layout.nodes): Promise<void> {
    await sh(this.lab.layout.switch, `ip link add lan${this.id} up type bridge`)
    for (const [i, host] of [...nodes, this.lab.layout.client].entries())
      await this.plug(host, this.link, `10.${this.id}.0.${i + 1}/24`)
    this.address = `10.${this.id}.0.200`
  }

  async plug(host: Host, name: string, address: string): Promise<void> {
    await sh(
      this.lab.layout.switch,
      `ip link add ${host.name}-${name} up master lan${this.id} type veth peer name ${name} netns ${host.namespace}`,
    )
    await sh(host, `ip address add ${address} dev ${name}; ip link set ${name} up`)
  }

  filter(host: Host, text: string): Promise<void> {
    const table = `scenario${this.id}`
    return (
      host === this.lab.layout.switch
        ? rule(host, "bridge", "forward", text, table)
        : rule(host, "inet", "input", text, table)
    ).inject()
  }

  /** Gives the Service one endpoint that listens on a port of its own, and returns that port. */
  async addEndpoint(host: Host): Promise<number> {
    const port = 8_000 + this.id
    this.servers.push(await listen(host, port))
    await this.lab.kube.apply(slice(this.name, [{ address: host.address, node: host.name }], port))
    return port
  }

  /** Makes the leader forward the address to an endpoint on another node, on a new segment, as kube-proxy does. */
  async addProxy(): Promise<string> {
    await this.addSegment()
    const { nodes } = this.lab.layout
    const index = (nodes.indexOf(this.leader) + 1) % nodes.length
    const address = `10.${this.id}.0.${index + 1}`
    await this.lab.kube.apply(slice(this.name, [{ address, node: `node-${index + 1}` }]))
    await sh(
      this.leader,
      `sysctl -qw net.ipv4.conf.${this.link}.forwarding=1
nft 'table ip proxy${this.id} {
  chain to { type nat hook prerouting priority dstnat; ip daddr ${this.address} dnat to ${address}; }
  chain from { type nat hook postrouting priority srcnat; ct original ip daddr ${this.address} masquerade; }
}'`,
    )
    return address
  }

  announceByLayer2(advertisement: object = {}, spec: object = {}): Promise<void> {
    const nodeSelectors = [{ matchLabels: { "kubernetes.io/hostname": this.leader.name } }]
    return this.#create(layer2(this.name, { nodeSelectors, ...advertisement }), spec)
  }

  /** Announces the address and `address6` by layer 2. */
  async announceDualStack(address6: string, spec: object): Promise<void> {
    const { name, address, leader } = this
    await sh(leader, `ip route append local ${address} dev lo`)
    for (const object of [
      pool(name, "", { addresses: [`${address}/32`, `${address6}/128`] }),
      layer2(name, { nodeSelectors: [{ matchLabels: { "kubernetes.io/hostname": leader.name } }] }),
      service(name, { annotations: { "address-pool": name }, spec: { ipFamilyPolicy: "RequireDualStack", ...spec } }),
    ])
      await this.lab.kube.apply(object)
  }

  announceByBgp(peer = "router", address = `198.51.100.${100 + this.id}`, spec: object = {}): Promise<void> {
    this.address = address
    return this.#create(bgp(this.name, { peers: [peer] }), spec)
  }

  async #create(advertisement: LabObject, spec: object): Promise<void> {
    const { name, address, lab } = this
    const isIpv6 = address.includes(":")
    // This stands for kube-proxy's rule.
    for (const node of lab.layout.nodes) await sh(node, `ip route append local ${address} dev lo`)
    const request = { annotations: { "address-pool": name }, spec: { ipFamilies: [isIpv6 ? "IPv6" : "IPv4"], ...spec } }
    for (const object of [pool(name, `${address}/${isIpv6 ? 128 : 32}`), advertisement, service(name, request)])
      await lab.kube.apply(object)
  }
}

/** Returns a script with which tc takes a node's own packets to and from an IPv4 address, as an eBPF data plane does. */
export function interceptWithTc(link: string, address: string): string {
  const value = Buffer.from(address.split(".").map(Number)).readUInt32BE()
  // Classic BPF: load the address at this offset of the frame, and drop the frame if it matches.
  const drop = (hook: string, offset: number) =>
    `tc filter add dev ${link} ${hook} protocol ip bpf da bytecode '4,32 0 0 ${offset},21 0 1 ${value},6 0 0 2,6 0 0 0'`
  return `tc qdisc replace dev ${link} clsact && ${drop("egress", 30)} && ${drop("ingress", 26)}`
}
