import { isDeepStrictEqual } from "node:util"
import type { NetworkInterface, PacketSocket, PacketSocketFilter } from "../../common/host-network.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { err, ok, type Result } from "../../common/result.ts"
import {
  type AdvertisedPrefix,
  maxAdvertised,
  maxSubnets,
  type SourceReport,
  type SourceRequest,
} from "../../config/address-source/exchange.ts"
import { completeWithin, parsePrefixes } from "../../config/address-source/source.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../protocols/arp/claim.ts"
import {
  type ClientEvent,
  getClientDueMs,
  idleClient,
  stepClient,
  type WantedLease,
} from "../../protocols/dhcp/client.ts"
import { decodeDhcpFrame, encodeDhcpFrame } from "../../protocols/dhcp/packet.ts"
import { parseMac } from "../../protocols/ethernet/mac.ts"
import { type Ip, isIpv6LinkLocal, parseIp } from "../../protocols/ip.ts"
import { allNodesMulticast, toMulticastMac } from "../../protocols/ndp/groups.ts"
import {
  findPrefixProblem,
  idleTracker,
  listAdvertised,
  stepTracker,
  type TrackerEvent,
  type TrackerSettings,
} from "../../protocols/ndp/prefix-tracker.ts"
import { buildRouterSolicitation, decodeRouterFrame } from "../../protocols/ndp/router-discovery.ts"
import { parsePrefix, type Prefix, prefixContains } from "../../protocols/prefix.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import type { Environment } from "../../supervision/environment.ts"

export interface SessionMessage {
  readonly kind: "scan" | "due"
  readonly name: string
}

type Report = Omit<SourceReport, "node">
type Context = Pick<ActorContext<SessionMessage>, "environment" | "timers" | "log">

const scanMs = 1_000
/** The interfaces are listed only at every nth scan, because a node may have thousands. */
const scansPerListing = 5

/** One source on this node: its sockets, and the effects of its two state machines. Frames bypass the mailbox. */
export class SourceSession {
  readonly #context: Context
  readonly #onReport: (report: Report) => void
  readonly #sockets = new Map<PacketSocketFilter["frames"], PacketSocket>()
  /** The wall clock at monotonic time 0. It is adjusted only when the clock jumps, so that a report changes only with its leases. */
  #epochMs = 0
  #request: SourceRequest
  #nodeAddresses: readonly Ip[] = []
  #link: Result<NetworkInterface, string> = err("")
  #subnets: readonly Prefix[] = []
  #socketsKey = ""
  #scans = 0
  #client = idleClient
  #tracker = idleTracker
  #reported: Report | undefined

  constructor(request: SourceRequest, onReport: (report: Report) => void, context: Context) {
    this.#request = request
    this.#onReport = onReport
    this.#context = context
    context.timers.every(`scan/${request.name}`, scanMs, { kind: "scan", name: request.name })
  }

  configure(request: SourceRequest, nodeAddresses: readonly Ip[]): void {
    this.#request = request
    this.#nodeAddresses = nodeAddresses
    this.#refreshLink()
  }

  /** Selects the interface again, and gives both state machines the settings that follow from it and from the request. */
  #refreshLink(): void {
    const request = this.#request
    const wasDown = !this.#link.ok
    this.#link = this.#connect(selectInterface(request.interface, this.#nodeAddresses, this.#context.environment))
    const { dhcp, routerPrefix } = request
    const isLinkBack = wasDown && this.#link.ok

    const subnets = this.#link.ok ? listSubnets(this.#link.value) : []
    this.#subnets = subnets
    const leased = (dhcp?.leases ?? []).flatMap(({ address = "" }) => parseIp(address) ?? [])
    // Through a relay, the same server would move all leases into the subnet of whichever node is elected.
    const isElsewhere = leased.length > 0 && !leased.some((ip) => subnets.some((subnet) => prefixContains(subnet, ip)))
    const within = completeWithin(parsePrefixes(request.within), isElsewhere ? [] : subnets)

    // Silence on a link that was down says nothing about the router.
    if (routerPrefix === undefined || isLinkBack) this.#tracker = idleTracker
    if (routerPrefix !== undefined)
      this.#track({ kind: "configure", settings: toTrackerSettings(routerPrefix, within) })

    const wanted = (dhcp?.leases ?? []).map((lease) =>
      omitUndefined<WantedLease>({ ...lease, address: parseIp(lease.address ?? "") }),
    )
    const servers = (dhcp?.servers ?? []).flatMap((text) => parseIp(text) ?? [])
    this.#lease({ kind: "configure", settings: { wanted, servers, within, taken: parsePrefixes(dhcp?.taken ?? []) } })
    if (isLinkBack) this.#lease({ kind: "link-up" })
  }

  handle({ kind }: SessionMessage): void {
    if (kind === "due") return this.#lease({ kind: "timer" })
    if (++this.#scans % scansPerListing === 0) this.#refreshLink()
    if (this.#request.routerPrefix !== undefined) this.#track({ kind: "timer" })
  }

  close(): void {
    for (const timer of ["scan", "due"]) this.#context.timers.cancel(`${timer}/${this.#request.name}`)
    this.#disconnect()
  }

  #disconnect(): void {
    for (const socket of this.#sockets.values()) socket.close()
    this.#sockets.clear()
    this.#socketsKey = ""
  }

  #connect(link: Result<NetworkInterface, string>): Result<NetworkInterface, string> {
    const { dhcp, routerPrefix } = this.#request
    const key = link.ok ? [link.value.index, !dhcp, dhcp?.sendFromSlotMac, !routerPrefix].join() : ""
    if (key === this.#socketsKey) return link
    this.#disconnect()
    if (!link.ok) return link
    const kinds = [
      ...(dhcp ? (["dhcp", "arp-claim"] as const) : []),
      ...(routerPrefix ? (["router-advertisement"] as const) : []),
    ]
    for (const frames of kinds) {
      // Kea answers to the Ethernet source, whatever the broadcast flag says.
      const receive = frames === "dhcp" && dhcp?.sendFromSlotMac ? "promiscuous" : undefined
      const socket = this.#context.environment.packets.open(
        omitUndefined<PacketSocketFilter>({ interfaceIndex: link.value.index, frames, receive }),
        { frame: (bytes) => this.#receive(frames, bytes), error: () => undefined },
      )
      if (!socket.ok) {
        this.#disconnect()
        return err(socket.error.message)
      }
      if (frames === "router-advertisement") socket.value.joinGroup(toMulticastMac(allNodesMulticast))
      this.#sockets.set(frames, socket.value)
    }
    this.#socketsKey = key
    return link
  }

  #receive(kind: PacketSocketFilter["frames"], bytes: Uint8Array): void {
    if (kind === "dhcp") {
      const message = decodeDhcpFrame(bytes)
      if (message.ok) this.#lease({ kind: "received", message: message.value })
    } else if (kind === "arp-claim") {
      if (!this.#client.slots.some(({ phase }) => phase.kind === "probing")) return
      const claim = decodeArpClaim(bytes)
      if (claim.ok) this.#lease({ kind: "claimed", address: claim.value.ip })
    } else {
      const advertisement = decodeRouterFrame(bytes)
      if (advertisement.ok) this.#track({ kind: "received", advertisement: advertisement.value })
    }
  }

  #lease(event: ClientEvent): void {
    const { environment, timers } = this.#context
    const { name, dhcp } = this.#request
    const nowMs = environment.clock.monotonicMs()
    const [client, effect] = stepClient(this.#client, event, { nowMs, random: environment.random.u32() / 2 ** 32 })
    this.#client = client
    if (client.slots.length > 0)
      timers.set(`due/${name}`, Math.max(1, getClientDueMs(client) - nowMs), { kind: "due", name })
    this.#report()
    if (effect === undefined || !this.#link.ok) return
    const { mac, addresses } = this.#link.value
    if (effect.kind === "send") {
      const source = (dhcp?.sendFromSlotMac && parseMac(effect.message.mac)) || mac
      this.#sockets.get("dhcp")?.send(encodeDhcpFrame(effect.message, source))
      return
    }
    // A host does not answer its own probe.
    if (addresses.some(({ address }) => address === effect.address)) return this.#lease({ ...effect, kind: "claimed" })
    this.#sockets
      .get("arp-claim")
      ?.send(buildArpRequestFrame({ mac, senderIp: undefined, target: effect.address, to: undefined }))
  }

  #track(event: TrackerEvent): void {
    const { environment, log } = this.#context
    const [tracker, shouldSolicit] = stepTracker(this.#tracker, event, environment.clock.monotonicMs())
    if (tracker.dropped > 0 && this.#tracker.dropped === 0)
      log.warn("routers advertise too many prefixes, so some are ignored", {
        source: this.#request.name,
        dropped: tracker.dropped,
      })
    this.#tracker = tracker
    if (event.kind !== "configure") this.#report()
    if (!shouldSolicit || !this.#link.ok) return
    const { mac, addresses } = this.#link.value
    const linkLocal = addresses.find(({ address, tentative }) => !tentative && isIpv6LinkLocal(address))
    this.#sockets
      .get("router-advertisement")
      ?.send(buildRouterSolicitation(mac, parseIp(linkLocal?.address ?? "") ?? ("::" as Ip)))
  }

  #report(): void {
    const { clock } = this.#context.environment
    const epochMs = clock.wallMs() - clock.monotonicMs()
    if (Math.abs(epochMs - this.#epochMs) > 5_000) this.#epochMs = epochMs

    const link = this.#link
    const { current } = this.#tracker
    const leases = this.#client.slots
      .filter(({ phase }) => phase.kind !== "releasing")
      .map(({ mac, address, grant, problem }) =>
        omitUndefined<Report["leases"][number]>({
          mac,
          ...(grant && { address, ...grant, expiresMs: Math.round(this.#epochMs + grant.expiresMs) }),
          problem,
        }),
      )

    const prefixProblem = this.#request.routerPrefix && findPrefixProblem(this.#tracker, clock.monotonicMs())
    const hasFailed = prefixProblem !== undefined && prefixProblem !== "asking"
    const advertised = (hasFailed ? listAdvertised(this.#tracker, clock.monotonicMs()) : undefined)
      ?.slice(0, maxAdvertised)
      .map((found) => omitUndefined<AdvertisedPrefix>({ ...found, prefix: found.prefix.text }))

    const report = omitUndefined<Report>({
      ...(link.ok ? { interface: link.value.name } : { interfaceError: link.error }),
      subnets: this.#subnets
        .toSorted((a, b) => a.length - b.length)
        .slice(0, maxSubnets)
        .map(({ text }) => text),
      leases,
      prefix: current?.prefix.text,
      router: current?.router,
      prefixProblem,
      advertised,
    })

    if (isDeepStrictEqual(report, this.#reported)) return
    this.#reported = report
    this.#onReport(report)
  }
}

function listSubnets({ addresses }: NetworkInterface): readonly Prefix[] {
  const prefixes = parsePrefixes(addresses.map(({ address, prefixLength }) => `${address}/${prefixLength}`))
  return [...new Map(prefixes.map((prefix) => [prefix.text, prefix])).values()].filter(
    ({ family }) => family === "ipv4",
  )
}

function selectInterface(
  name: string | undefined,
  nodeAddresses: readonly Ip[],
  { packets, host }: Environment,
): Result<NetworkInterface, string> {
  const all = packets.interfaces("cached")
  if (!all.ok) return err(all.error.message)
  const usable = all.value.filter(({ broadcast, noArp, mac }) => broadcast && !noArp && mac.length === 6)
  // This address is reserved and unused, so only the default route covers it. The lookup sends no packet.
  const route = host?.reach("192.88.99.255")
  const link =
    name === undefined
      ? (usable.find(({ index }) => route?.ok && index === route.value.interfaceIndex) ??
        usable.find(({ addresses }) => addresses.some(({ address }) => nodeAddresses.includes(address as Ip))))
      : usable.find((candidate) => candidate.name === name)
  if (link !== undefined) return link.up ? ok(link) : err(`${link.name} is down.`)
  return err(
    name === undefined
      ? "no Ethernet interface has the default route or the node's address. Set spec.interface."
      : `it has no Ethernet interface ${name}. Change spec.interface or spec.nodeSelectors.`,
  )
}

function toTrackerSettings(
  request: NonNullable<SourceRequest["routerPrefix"]>,
  within: TrackerSettings["within"],
): TrackerSettings {
  const prefix = parsePrefix(request.prefix ?? "")
  const router = parseIp(request.router ?? "")
  const known = prefix && router && { prefix, router }
  return omitUndefined<TrackerSettings>({ length: request.length, within, known, isRouterGone: request.routerGone })
}
