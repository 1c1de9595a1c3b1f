import type { Log } from "../../common/log.ts"
import type { NetworkError, NetworkInterface, PacketSocketFilter, PacketSocket } from "../../common/host-network.ts"
import { SecondaryIndex, takeSetValues } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { buildGratuitousArpFrames } from "../../protocols/arp/gratuitous.ts"
import { respondToArp } from "../../protocols/arp/respond.ts"
import type { ResponderTable } from "../../protocols/ethernet/answers.ts"
import { formatMac, isGroupMac } from "../../protocols/ethernet/mac.ts"
import type { Ip } from "../../protocols/ip.ts"
import { buildUnsolicitedFrame } from "../../protocols/ndp/advertisement.ts"
import { toMulticastMac, getSolicitedNodeGroup } from "../../protocols/ndp/groups.ts"
import { respondToNdp } from "../../protocols/ndp/respond.ts"
import { hasNonce } from "../../protocols/ndp/solicitation.ts"
import type { Environment } from "../../supervision/environment.ts"
import type { FrameCounter } from "./counts.ts"
import type { LinkActivity } from "./link-activity.ts"
import type { SharedLayer2Resources } from "./node-resources.ts"

/** The frame handlers and log fields for ARP and for NDP. */
const protocols = {
  arp: {
    label: "ARP",
    frames: "arp",
    respond: respondToArp,
    announcement: buildGratuitousArpFrames,
    ignoreOp: "arpRequestIgnore",
    replyOp: "arpReply",
    isInquiry: (_: Uint8Array, senderIp: Ip) => senderIp === "0.0.0.0",
    senderKey: "senderMAC",
  },
  ndp: {
    label: "NDP",
    frames: "neighbor-solicitation",
    respond: respondToNdp,
    announcement: (mac: Uint8Array, ip: Ip) => [buildUnsolicitedFrame(mac, ip)],
    ignoreOp: "ndpRequestIgnore",
    replyOp: "ndpReply",
    isInquiry: hasNonce,
    senderKey: "senderLLAddr",
  },
} as const
export type NeighborProtocol = keyof typeof protocols

export interface ResponderOptions {
  readonly environment: Environment
  readonly log: Log
  readonly frameCounter: FrameCounter
  readonly activity: LinkActivity
  readonly resources: SharedLayer2Resources
  readonly receive: PacketSocketFilter["receive"] | undefined
  /** Called if handling a frame throws, so that the actor can crash. */
  readonly failed: (error: Error) => void
}

/** The reasons for ignoring a valid frame that is not meant for this node. Such frames are not counted as dropped. */
const harmless: ReadonlySet<string> = new Set([
  "ip-not-announced",
  "announced-on-other-interface",
  "arp-reply",
  "ether-type",
  "ethernet-destination",
])

/** The length of the Ethernet and IPv6 headers. */
const icmpv6Offset = 54

/** Minimum time between two log lines about failed replies. */
const errorLogIntervalMs = 1000

/**
 * Answers either ARP or NDP requests on one interface. Frames are handled in the socket callback and bypass the actor's
 * mailbox.
 */
export class Responder {
  readonly index: number
  readonly mac: Uint8Array
  answers: ResponderTable = new Map()
  readonly #name: string
  readonly #macText: string
  readonly #protocol: (typeof protocols)[NeighborProtocol]
  readonly #setup: ResponderOptions
  /** The IPv6 addresses that this responder listens for, indexed by their solicited-node multicast group. */
  readonly #listeners = new SecondaryIndex<Ip>()
  readonly #failedGroups = new Set<Ip>()
  #socket: PacketSocket | undefined
  #errorLoggedMs = Number.NEGATIVE_INFINITY

  constructor(protocol: NeighborProtocol, link: NetworkInterface, setup: ResponderOptions) {
    this.index = link.index
    this.mac = link.mac
    this.#name = link.name
    this.#macText = formatMac(link.mac)
    this.#protocol = protocols[protocol]
    this.#setup = setup
  }

  get open(): boolean {
    return this.#socket !== undefined
  }

  start(): void {
    const { label, frames } = this.#protocol
    const { environment, log, receive } = this.#setup
    const opened = environment.packets.open(omitUndefined({ interfaceIndex: this.index, frames, receive }), {
      frame: (bytes) => this.#onFrame(bytes),
      error: (error) => this.#onError(error),
    })
    const which = { interface: this.#name }
    if (opened.ok) {
      this.#socket = opened.value
      log.info(`created ${label} responder for interface`, { event: `create${label}Responder`, ...which })
    } else {
      this.#setup.resources.isDenied ||= opened.error.code === "EPERM"
      const error = opened.error.message
      log.error(`failed to create ${label} responder`, { op: `create${label}Responder`, error, ...which })
    }
  }

  stop(): void {
    if (this.#socket === undefined) return
    this.#socket.close()
    this.#socket = undefined
    const { label } = this.#protocol
    const fields = { event: `delete${label}Responder`, interface: this.#name }
    this.#setup.log.info(`deleted ${label} responder for interface`, fields)
  }

  /** Joins or leaves the solicited-node group of an address (RFC 4861 §7.2.2). Addresses may share a group. */
  setListening(ip: Ip, isListening: boolean): void {
    const group = getSolicitedNodeGroup(ip)
    const wasNeeded = this.#listeners.get(group).length > 0
    this.#listeners.update(ip, [group], isListening ? [group] : [])
    const isNeeded = this.#listeners.get(group).length > 0
    if (isNeeded && !wasNeeded) this.#join(group)
    else if (wasNeeded && !isNeeded && !this.#failedGroups.delete(group))
      this.#socket?.leaveGroup(toMulticastMac(group))
  }

  /** Tries again to join the multicast groups that could not be joined earlier. */
  retryGroups(): void {
    for (const group of takeSetValues(this.#failedGroups)) this.#join(group)
  }

  #join(group: Ip): void {
    const joined = this.#socket?.joinGroup(toMulticastMac(group))
    if (joined === undefined || joined.ok) return
    this.#failedGroups.add(group)
    const [ip] = this.#listeners.get(group)
    this.#setup.log.error(
      "failed to watch NDP multicast group for IP, NDP responder will not respond to requests for this address",
      { op: "watchMulticastGroup", error: joined.error.message, ip, interface: this.#name },
    )
  }

  /** Sends a gratuitous ARP or an unsolicited Neighbor Advertisement. Returns false if the rate limit prevents it. */
  announce(ip: Ip): boolean {
    const frames = this.#protocol.announcement(this.mac, ip)
    if (!this.#setup.resources.trySend("announcement", this.#macText, frames.length)) return false
    for (const frame of frames) {
      // This node's kernel may have cached the previous owner's MAC, and its Redirects would send the clients back there.
      if (this.#protocol === protocols.ndp) this.#socket?.loopBack?.(frame.subarray(icmpv6Offset))
      const sent = this.#socket?.send(frame)
      if (sent?.ok === true) this.#setup.frameCounter.add("gratuitousSent", ip)
      else if (sent !== undefined) {
        const fields = { op: "gratuitousAnnounce", error: sent.error.message, ip, interface: this.#name }
        this.#setup.log.error(`failed to make gratuitous ${this.#protocol.label} announcement`, fields)
        break
      }
    }
    return true
  }

  #onFrame(bytes: Uint8Array): void {
    try {
      this.#answer(bytes)
      const { activity, environment } = this.#setup
      activity.onRequest(this.#protocol === protocols.arp ? "arp" : "ndp", bytes, environment.clock.monotonicMs())
    } catch (error) {
      this.#setup.failed(error instanceof Error ? error : new Error(String(error)))
    }
  }

  #answer(bytes: Uint8Array): void {
    const { label, ignoreOp, replyOp, senderKey, respond, isInquiry } = this.#protocol
    const { log } = this.#setup
    const verdict = respond(bytes, this.mac, this.answers)
    if (verdict.decision === "drop") {
      if (!harmless.has(verdict.reason)) this.#setup.frameCounter.drop(verdict.reason)
      if (verdict.reason !== "announced-on-other-interface") return
      const fields = { op: ignoreOp, reason: "notMatchInterface", ip: verdict.target, interface: this.#name }
      return log.debug("ignoring request", fields)
    }
    const { target: ip, senderIp, senderMac, frame } = verdict
    this.#setup.frameCounter.add("requestsReceived", ip)
    if (!this.#setup.resources.trySend("reply", this.#macText)) return this.#setup.frameCounter.drop("packet-limit")
    const fields = () => {
      const sender = { senderIP: senderIp, [senderKey]: formatMac(senderMac), responseMAC: this.#macText }
      return { interface: this.#name, ip, ...sender }
    }
    if (log.isDebugEnabled !== false) log.debug(`got ${label} request for service IP, sending response`, fields())
    const sent = this.#socket?.send(frame)
    this.#setup.activity.onReply?.(ip, formatMac(senderMac))
    if (isInquiry(bytes, senderIp)) this.#recordProbe(ip, bytes, formatMac(senderMac), sent?.ok === true)
    else if (senderIp !== ip) this.#recordRequester(ip, senderIp, senderMac)
    if (sent?.ok === true) this.#setup.frameCounter.add("responsesSent", ip)
    else if (sent !== undefined) this.#logSendError({ op: replyOp, ...fields(), error: sent.error.message })
  }

  /** Counts an ARP or NDP probe from another speaker, so that `troupe diagnose` can tell lost requests from lost replies. */
  #recordProbe(ip: Ip, frame: Uint8Array, mac: string, wasAnswered: boolean): void {
    const { frameCounter, environment } = this.#setup
    const broadcast = isGroupMac(frame.subarray(0, 6))
    frameCounter.addProbe({
      ip,
      mac,
      interface: this.#name,
      byBroadcast: Number(broadcast),
      unicastToThisNode: Number(!broadcast),
      answered: Number(wasAnswered),
      atMs: environment.clock.monotonicMs(),
    })
  }

  /** Records the sender of an ARP or NDP request. `troupe diagnose` uses that host as the client if `--from` is not set. */
  #recordRequester(ip: Ip, senderIp: Ip, senderMac: Uint8Array): void {
    const { frameCounter, environment } = this.#setup
    frameCounter.addRequester(ip, senderIp, () => ({
      ip: senderIp,
      mac: formatMac(senderMac),
      atMs: environment.clock.monotonicMs(),
    }))
  }

  #logSendError(fields: Readonly<Record<string, unknown>>): void {
    const nowMs = this.#setup.environment.clock.monotonicMs()
    if (nowMs - this.#errorLoggedMs < errorLogIntervalMs) return
    this.#errorLoggedMs = nowMs
    this.#setup.log.error("failed to send ARP reply", fields)
  }

  /** Handles a socket error. Only ENODEV (interface removed) closes the socket. The parent actor tracks other link changes. */
  #onError(error: NetworkError): void {
    if (error.code === "ENODEV") this.stop()
  }
}
