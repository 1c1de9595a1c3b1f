import { RateWindow } from "../../common/rate-window.ts"

/** An ARP or NDP packet. `mac` is the sender's; `ip` is the address that is requested or claimed. */
export interface NeighborPacket {
  readonly type: "request" | "reply" | "announcement"
  readonly ip: string
  readonly mac: string
}

export interface SwitchOptions {
  /**
   * Makes the switch answer ARP and NDP requests for addresses that it has learned. With `suppression`, it replies with the
   * learned MAC, as in EVPN (RFC 9161). With `proxy`, it replies with its own MAC and forwards the traffic (RFC 1027).
   */
  readonly answers?: "suppression" | "proxy"
  /** ARP and NDP packets per second that a port accepts, as with Dynamic ARP Inspection. */
  readonly maxPacketsPerSecond?: number
}

const proxyMac = "02:00:00:ff:ff:fe"

/** Simulates how a managed switch handles ARP and NDP. The IP-to-MAC entries that it learns never expire. */
export class SimulatedSwitch {
  options: SwitchOptions
  readonly #table = new Map<string, string>()
  readonly #ports = new Map<string, RateWindow>()

  constructor(options: SwitchOptions = {}) {
    this.options = options
  }

  /** Decides whether the switch forwards, drops or itself answers an ARP or NDP packet that arrives on the switch port `port`. */
  inspect(port: string, packet: NeighborPacket, nowMs: number): "forward" | "drop" | { readonly replyMac: string } {
    const window = this.#ports.get(port) ?? new RateWindow()
    this.#ports.set(port, window)
    if (!window.tryAdd(nowMs, this.options.maxPacketsPerSecond ?? Infinity)) return "drop"
    if (packet.type !== "request") this.#table.set(packet.ip, packet.mac)
    const replyMac = packet.type === "request" ? this.findReplyMac(packet.ip) : undefined
    return replyMac === undefined ? "forward" : { replyMac }
  }

  /** Simulates proxy ARP and ARP suppression. Returns the MAC that the switch answers with, or undefined for no answer. */
  findReplyMac(ip: string): string | undefined {
    const learned = this.options.answers === undefined ? undefined : this.#table.get(ip)
    return learned !== undefined && this.options.answers === "proxy" ? proxyMac : learned
  }

  /** Returns the MAC to which the switch delivers a packet. With proxy ARP, the switch looks up the real host by `ip`. */
  resolveDestination(ip: string, mac: string | undefined): string | undefined {
    return mac === proxyMac ? this.#table.get(ip) : mac
  }
}
