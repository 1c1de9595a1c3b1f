import { parsePrefixes } from "../../../config/address-source/source.ts"
import { type ClientEvent, getClientDueMs, idleClient, stepClient } from "../../../protocols/dhcp/client.ts"
import type { DhcpMessage } from "../../../protocols/dhcp/packet.ts"
import type { Ip } from "../../../protocols/ip.ts"

/** Hosts are numbers: 1 is the server, 66 a rogue, 11 a node, and 300 lies outside the subnet. MACs are letters. */
export const toIp = (host: number) => (host < 256 ? `192.0.2.${host}` : "203.0.113.1") as Ip
const toHost = (ip: Ip | undefined) => ip?.split(".")[3]

/** By MAC: the address so far, if any. */
type Wanted = Readonly<Record<string, number | undefined>>

/** A DHCP client on a virtual clock, without jitter. The test plays the servers. */
export class ClientDriver {
  readonly sent: DhcpMessage[] = []
  nowMs = 1_000_000
  #client = idleClient
  #steps = 0

  constructor(wanted: Wanted, servers: readonly number[] = [1]) {
    this.configure(wanted, servers)
  }

  configure(wanted: Wanted, servers: readonly number[] = [1], hostname?: string): void {
    const leases = Object.entries(wanted).map(([mac, host]) => ({
      mac,
      ...(host && { address: toIp(host) }),
      ...(hostname && { hostname }),
    }))
    const limits = { within: parsePrefixes(["192.0.2.0/24"]), taken: parsePrefixes(["192.0.2.11/32"]) }
    this.step({ kind: "configure", settings: { wanted: leases, servers: servers.map(toIp), ...limits } })
  }

  step(event: ClientEvent) {
    // It changes the transaction ID, but no time by as much as a millisecond.
    const random = ++this.#steps / 2 ** 32
    const [client, effect] = stepClient(this.#client, event, { nowMs: this.nowMs, random })
    this.#client = client
    return effect
  }

  /** Returns the packets of the next `ms`, such as `a request 100 to 1` and `probe 100`. */
  run(ms = 200): string[] {
    const endMs = this.nowMs + ms
    const packets: string[] = []
    for (let left = 1_000; left > 0 && this.dueInMs() < endMs - this.nowMs; left--) {
      this.nowMs += this.dueInMs()
      const effect = this.step({ kind: "timer" })
      if (effect?.kind === "probe") packets.push(`probe ${toHost(effect.address)}`)
      if (effect?.kind !== "send") continue
      const { mac, type, requestedAddress, clientAddress, server } = effect.message
      const words = [mac, type, toHost(requestedAddress ?? clientAddress), server && `to ${toHost(server)}`]
      packets.push(words.filter(Boolean).join(" "))
      this.sent.push(effect.message)
    }
    this.nowMs = endMs
    return packets
  }

  dueInMs = () => Math.max(0, Math.ceil(getClientDueMs(this.#client)) - this.nowMs)

  /** Waits for the next packets, and returns them. */
  next = (count = 1): string[] => Array.from({ length: count }, () => this.run(this.dueInMs() + 200)).flat()

  /** Answers the last packet of a MAC, by default as the server 1 to `a`, with a lease of an hour. */
  answer(type: DhcpMessage["type"], host?: number, fields: Partial<DhcpMessage> = {}): void {
    const { mac = "a" } = fields
    const xid = this.sent.findLast((message) => message.mac === mac)?.xid ?? 0
    const address = host && { yourAddress: toIp(host) }
    const message = { type, mac, xid, server: toIp(1), leaseSeconds: 3_600, ...address, ...fields }
    this.step({ kind: "received", message })
  }

  /** Returns what the speaker reports of a lease. */
  lease(mac = "a") {
    const { address, grant, problem } = this.#client.slots.find((slot) => slot.mac === mac) ?? {}
    return {
      host: address && Number(toHost(address)),
      grant,
      problem: problem?.kind,
      from: toHost(problem && "server" in problem ? problem.server : undefined),
    }
  }
}

/** Returns a client whose leases the server 1 has just renewed. */
export function startBound(wanted: Wanted = { a: 100 }, servers?: readonly number[]): ClientDriver {
  const client = new ClientDriver(wanted, servers)
  for (const [mac, host] of Object.entries(wanted)) {
    client.run()
    client.answer("ack", host, { mac })
  }
  return client
}
