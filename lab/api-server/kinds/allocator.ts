import { type IpFamily, getIpFamily, type Ip, ipFromNumber, ipToNumber, parseIp } from "../../../protocols/ip.ts"
import { getAddressBits, parsePrefix, prefixContains, type Prefix } from "../../../protocols/prefix.ts"
import { getValueAt, type KubeObject, getArrayAt, getStringAt } from "../object.ts"

/** Allocates cluster IPs and node ports. It tracks the values in use by observing the stored Services, so none can leak. */
export class ServiceAllocator {
  readonly #networks: readonly Prefix[]
  readonly #ports: readonly [number, number]
  readonly #addresses = new Map<string, number>()
  readonly #nodePorts = new Map<string, number>()
  /** The offset at which the search for a free address or port starts. It advances to delay the reuse of released values. */
  #next = 0x2f1d

  /**
   * Creates an allocator for the given Service CIDRs and node port range. The first CIDR determines the primary IP family.
   * @throws {Error} if a CIDR is invalid.
   */
  constructor(networks: readonly string[], ports: readonly [number, number]) {
    this.#networks = networks.map((text) => {
      const prefix = parsePrefix(text)
      if (prefix === undefined) throw new Error(`the cluster IP range "${text}" is not in CIDR notation`)
      return prefix
    })
    this.#ports = ports
  }

  get families(): readonly ("IPv4" | "IPv6")[] {
    return this.#networks.map((network) => (network.family === "ipv4" ? "IPv4" : "IPv6"))
  }

  /** Returns the first usable address of the first Service CIDR. It is the cluster IP of the `kubernetes` Service. */
  getFirstAddress(): string {
    const [network] = this.#networks
    return network === undefined ? "" : ipFromNumber(ipToNumber(network.address) + 1n, network.family)
  }

  get portRange(): readonly [number, number] {
    return this.#ports
  }

  /** Updates which cluster IPs and node ports are in use. Called whenever a stored Service is created, changed or deleted. */
  observe(old: KubeObject | undefined, now: KubeObject | undefined): void {
    if (now !== undefined) this.#count(now, 1)
    if (old !== undefined) this.#count(old, -1)
  }

  clear(): void {
    this.#addresses.clear()
    this.#nodePorts.clear()
  }

  isAddressInUse(address: string): boolean {
    return this.#addresses.has(parseIp(address) ?? address)
  }

  /** Returns true if the address is in one of the CIDR ranges for cluster IPs. */
  covers(address: string): boolean {
    const ip = parseIp(address)
    return ip !== undefined && this.#networks.some((network) => prefixContains(network, ip))
  }

  isPortInUse(port: number, protocol: string): boolean {
    return this.#nodePorts.has(`${protocol}/${port}`)
  }

  /** Returns a free address of the family, or undefined if there is none. */
  findFreeAddress(family: "IPv4" | "IPv6"): string | undefined {
    const wanted: IpFamily = family === "IPv4" ? "ipv4" : "ipv6"
    const network = this.#networks.find((candidate) => candidate.family === wanted)
    if (network === undefined) return undefined
    const first = ipToNumber(network.address)
    const bits = getAddressBits(wanted) - network.length
    const size = Number(1n << BigInt(Math.min(bits, 20)))
    // Never allocate the first two addresses of the CIDR: the network address, and the cluster IP of the `kubernetes` Service.
    const start = this.#advance()
    for (let i = 0; i < size; i++) {
      const offset = 2 + ((start + i) % Math.max(1, size - 3))
      const ip: Ip = ipFromNumber(first + BigInt(offset), wanted)
      if (getIpFamily(ip) === wanted && !this.#addresses.has(ip)) return ip
    }
    return undefined
  }

  findFreeNodePort(protocol: string, except: ReadonlySet<string>): number | undefined {
    const [low, high] = this.#ports
    const size = high - low + 1
    const start = this.#advance()
    for (let i = 0; i < size; i++) {
      const port = low + ((start + i) % size)
      if (!this.isPortInUse(port, protocol) && !except.has(`${protocol}/${port}`)) return port
    }
    return undefined
  }

  #advance(): number {
    this.#next = (this.#next * 1_103_515_245 + 12_345) % 0x7fffffff
    return this.#next
  }

  #count(service: KubeObject, by: 1 | -1): void {
    for (const address of getArrayAt(service, "spec", "clusterIPs")) {
      if (typeof address === "string" && address !== "None") bump(this.#addresses, parseIp(address) ?? address, by)
    }
    for (const port of getArrayAt(service, "spec", "ports")) {
      const number = getValueAt(port, "nodePort")
      if (typeof number === "number") bump(this.#nodePorts, `${getStringAt(port, "protocol")}/${number}`, by)
    }
    const health = getValueAt(service, "spec", "healthCheckNodePort")
    if (typeof health === "number") bump(this.#nodePorts, `TCP/${health}`, by)
  }
}

function bump(counts: Map<string, number>, key: string, by: number): void {
  const count = (counts.get(key) ?? 0) + by
  if (count > 0) counts.set(key, count)
  else counts.delete(key)
}
