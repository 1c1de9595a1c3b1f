import type { Log } from "../../common/log.ts"
import type { NetworkInterface, PacketSocketFilter, PacketSocket, PacketSocketApi } from "../../common/host-network.ts"
import type { AddressClaim } from "../../cluster/liveness/state.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../protocols/arp/claim.ts"
import { formatMac, isGroupMac, parseMac } from "../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip, isIpv6LinkLocal, parseIp } from "../../protocols/ip.ts"
import { decodeNdpClaim, buildSolicitationFrame } from "../../protocols/ndp/claim.ts"
import { allNodesMulticast, toMulticastMac } from "../../protocols/ndp/groups.ts"
import { toEnclosingPrefix, prefixContains } from "../../protocols/prefix.ts"

interface LivenessSocketOptions {
  readonly link: NetworkInterface
  readonly arp: boolean
  readonly ndp: boolean
  readonly bypassesTc?: boolean | undefined
}

export interface LivenessSocketHandlers {
  onClaim(claim: AddressClaim): void
  /** Called for each heartbeat frame, if heartbeats are wanted. The bytes are valid only during the call. */
  onHeartbeat?: (frame: Uint8Array) => void
  /** Called each time a socket has finished delivering a batch of received frames. */
  onBatchEnd?(): void
  onDrop?(reason: "malformed-claim" | "group-claim"): void
}

/** The decoding errors that are not counted as drops. They occur for harmless frames, such as ARP probes. */
const harmless: ReadonlySet<string> = new Set(["ether-type", "operation", "not-gratuitous", "probe"])

/** The sockets on one interface that exchange heartbeats and receive the ARP and NDP replies and announcements of other hosts. */
export class LivenessSockets {
  /** The interface to which the sockets are bound. The caller may update this field if the index and MAC stay the same. */
  link: NetworkInterface
  /** False if a socket could not be opened. The error has been logged. */
  isOpen = true
  readonly #heartbeats: "heartbeat" | "heartbeat-tap"
  readonly #sockets = new Map<PacketSocketFilter["frames"], PacketSocket>()

  constructor(
    { link, arp, ndp, bypassesTc }: LivenessSocketOptions,
    packets: PacketSocketApi,
    log: Log,
    handlers: LivenessSocketHandlers,
  ) {
    this.link = link
    this.#heartbeats = bypassesTc ? "heartbeat-tap" : "heartbeat"
    const open = (frames: PacketSocketFilter["frames"], frame: (bytes: Uint8Array) => void) => {
      // Socket errors are ignored here, because the layer 2 actor detects link failures when it scans the interfaces.
      const callbacks = { frame, allRead: () => handlers.onBatchEnd?.(), error: () => undefined }
      const opened = packets.open({ interfaceIndex: link.index, frames }, callbacks)
      if (opened.ok) return void this.#sockets.set(frames, opened.value)
      this.isOpen = false
      const fields = { op: "openClaimSocket", error: opened.error.message, frames, interface: link.name }
      if (frames === this.#heartbeats) log.error("failed to open the socket for heartbeats between speakers", fields)
      else log.error("failed to open a socket for detecting address conflicts", fields)
    }
    const onClaim = (claim: ReturnType<typeof decodeArpClaim | typeof decodeNdpClaim>) => {
      if (!claim.ok) {
        if (!harmless.has(claim.error.kind)) handlers.onDrop?.("malformed-claim")
      } else if (isGroupMac(claim.value.mac)) handlers.onDrop?.("group-claim")
      else handlers.onClaim({ ...claim.value, mac: formatMac(claim.value.mac) })
    }
    if (handlers.onHeartbeat) open(this.#heartbeats, handlers.onHeartbeat)
    if (arp) open("arp-claim", (bytes) => onClaim(decodeArpClaim(bytes)))
    if (ndp) open("neighbor-advertisement", (bytes) => onClaim(decodeNdpClaim(bytes)))
    this.#sockets.get("neighbor-advertisement")?.joinGroup(toMulticastMac(allNodesMulticast))
  }

  /** Sends a heartbeat frame. A frame that cannot be sent counts as lost. */
  sendHeartbeat(frame: Uint8Array): void {
    this.#sockets.get(this.#heartbeats)?.send(frame, this.#heartbeats === "heartbeat" ? undefined : "direct")
  }

  /**
   * Sends an ARP request or a Neighbor Solicitation to `mac`, or to all. Returns false if it could not be sent. With `isOnLink`, a
   * link that has no address in the target's subnet sends an ARP Probe, so that a host there does not learn of a stranger.
   */
  resolve(target: Ip, mac: string | undefined, isOnLink = false): boolean {
    const request = { mac: this.link.mac, target, to: mac === undefined ? undefined : parseMac(mac) }
    const senderIp = this.#selectSource(target, isOnLink)
    if (getIpFamily(target) === "ipv4")
      return this.#sockets.get("arp-claim")?.send(buildArpRequestFrame({ ...request, senderIp })).ok === true
    const socket = this.#sockets.get("neighbor-advertisement")
    return (
      senderIp !== undefined &&
      socket?.send(buildSolicitationFrame({ ...request, senderIp, isToGroup: true })).ok === true
    )
  }

  close(): void {
    for (const socket of this.#sockets.values()) socket.close()
    this.#sockets.clear()
  }

  /**
   * Selects the source address of a request. For IPv4, it prefers one in the target's subnet. For IPv6, it is the
   * link-local address.
   */
  #selectSource(target: Ip, isOnLink: boolean): Ip | undefined {
    const candidates = this.link.addresses.flatMap(({ address, prefixLength, tentative }) => {
      const ip = parseIp(address)
      return ip === undefined || tentative || getIpFamily(ip) !== getIpFamily(target) ? [] : [{ ip, prefixLength }]
    })
    if (getIpFamily(target) === "ipv6") return candidates.find(({ ip }) => isIpv6LinkLocal(ip))?.ip
    const onLink = candidates.find(({ ip, prefixLength }) =>
      prefixContains(toEnclosingPrefix(ip, prefixLength), target),
    )
    return (isOnLink ? onLink : (onLink ?? candidates[0]))?.ip
  }
}
