import { computeBackoffMs } from "../../common/backoff.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Ip } from "../ip.ts"
import { type Prefix, prefixContains } from "../prefix.ts"
import { type DhcpMessage, isFromServer } from "./packet.ts"

/** A lease to get or to keep. The server knows it by `mac`. */
export interface WantedLease {
  readonly mac: string
  /** The address that it has had so far. */
  readonly address?: Ip
  readonly hostname?: string
}

interface AddressLimits {
  readonly within: readonly Prefix[]
  /** The addresses of nodes, routers and other pools. */
  readonly taken: readonly Prefix[]
}

interface ClientSettings extends AddressLimits {
  readonly wanted: readonly WantedLease[]
  /** The servers to listen to. If empty, the first that grants a lease. */
  readonly servers: readonly Ip[]
}

/** Why a lease is not granted or renewed. */
type LeaseProblem =
  | { readonly kind: "silent" }
  | { readonly kind: "nak" | "unknown-server"; readonly server: Ip }
  | { readonly kind: "outside" | "taken" | "answered"; readonly server: Ip; readonly address: Ip }

interface Offer {
  readonly address: Ip
  readonly server: Ip
  /** True if Troupe knows another owner of the address. */
  readonly isTaken?: boolean
}

type OfferPhase = "insisting" | "probing" | "requesting" | "declining" | "releasing"

/** What a slot sends when it is due. */
type Phase =
  /** REQUEST without a server (RFC 2131 §4.3.2, INIT-REBOOT) and DISCOVER in turn. Only DISCOVER, if it has no address. */
  | { readonly kind: "bound" | "asking" }
  /** The server has refused the address. Until the slot asks again, only an ACK for that address counts. */
  | { readonly kind: "waiting" }
  /** `insisting` sends a REQUEST for the slot's own address, although the server has offered another. */
  | { readonly kind: OfferPhase; readonly offer: Offer; readonly isSent?: true }

interface Slot extends WantedLease {
  readonly phase: Phase
  readonly dueMs: number
  /** When the last ACK arrived. */
  readonly boundMs?: number
  readonly xid: number
  /** When the first packet with this `xid` was sent. */
  readonly startedMs?: number | undefined
  /** The `secs` of the last DISCOVER. The REQUEST for an offer repeats them (RFC 2131 §3.1). */
  readonly discoverSeconds?: number | undefined
  /** How often the slot has been `waiting` since the last ACK. */
  readonly waits?: number
  /** The number of DISCOVERs and INIT-REBOOT REQUESTs since the last ACK. */
  readonly attempts: number
  /** The value of `attempts` when `problem` was last confirmed by an answer. */
  readonly answered: number
  /** The last ACK for `address`. `expiresMs` moves in steps of a third of the lease time or more, to spare writes. */
  readonly grant?: { readonly server: Ip; readonly expiresMs: number; readonly leaseSeconds: number }
  /** `insisted`: the last ACK came after an offer of another address. `lost`: the server has refused the address since. */
  readonly dispute?: "insisted" | "lost" | undefined
  readonly problem?: LeaseProblem | undefined
}

/** A DHCP client for many leases on one interface. Times are monotonic. */
export interface DhcpClient {
  readonly settings: ClientSettings
  readonly slots: readonly Slot[]
  readonly quietUntilMs: number
  /** When another host's DISCOVER last caused renewals. */
  readonly doubtedMs: number
}

export type ClientEvent =
  | { readonly kind: "configure"; readonly settings: ClientSettings }
  | { readonly kind: "received"; readonly message: DhcpMessage }
  /** A host has said by ARP that it has the address. */
  | { readonly kind: "claimed"; readonly address: Ip }
  | { readonly kind: "timer" | "link-up" }

export type ClientEffect =
  { readonly kind: "send"; readonly message: DhcpMessage } | { readonly kind: "probe"; readonly address: Ip }

interface Moment {
  readonly nowMs: number
  /** Uniform in [0, 1). */
  readonly random: number
}

/** Switches limit DHCP and ARP packets for each port. */
const sendIntervalMs = 200
/** RFC 2131 §4.1. */
const retryBackoff = { minMs: 4_000, maxMs: 64_000 }
/** Any host can answer in the server's name, and sooner. The real server gets this many further chances to keep a lease. */
const maxWaits = 2
const probeWaitMs = 500
/** RFC 2131 §3.1.5. */
const declineWaitMs = 10_000
/** How often an address that another host asks for is renewed at most. */
const defendIntervalMs = 10_000
const minRenewMs = 2_000
/**
 * A server that reboots may forget its leases, and tells nobody. So up to six leases are renewed every minute, and all when the link
 * or the server returns. More leases are renewed less often, to spare its log.
 */
const refreshMs = { perSlot: 10_000, min: 60_000, max: 300_000 }
/** A host that gets no offer repeats its DISCOVER for ever. */
const doubtIntervalMs = 60_000

export const idleClient: DhcpClient = {
  settings: { wanted: [], servers: [], within: [], taken: [] },
  slots: [],
  quietUntilMs: 0,
  doubtedMs: Number.NEGATIVE_INFINITY,
}

/** Returns why an address must not get into a pool, if there is a reason. */
export function checkAddress({ within, taken }: AddressLimits, address: Ip): "outside" | "taken" | undefined {
  if (!within.some((prefix) => prefixContains(prefix, address))) return "outside"
  return taken.some((prefix) => prefixContains(prefix, address)) ? "taken" : undefined
}

/** Returns when the next `timer` event is due. Infinity if there are no slots. */
export const getClientDueMs = ({ slots, quietUntilMs }: DhcpClient): number =>
  Math.max(quietUntilMs, Math.min(...slots.map(({ dueMs }) => dueMs)))

/** Unlike RFC 2131 §4.4.5, a slot keeps its address when the lease ends: a silent server must not take a Service down. */
export function stepClient(
  client: DhcpClient,
  event: ClientEvent,
  at: Moment,
): [DhcpClient, (ClientEffect | undefined)?] {
  const update = (change: (slot: Slot) => Slot): [DhcpClient] => [{ ...client, slots: client.slots.map(change) }]
  switch (event.kind) {
    case "configure":
      return [configure(client, event.settings, at)]
    case "link-up":
      return update((slot) => hasten(slot, at))
    case "received": {
      const { message } = event
      const [next] = update((slot) => {
        if (slot.mac === message.mac) return slot.xid === message.xid ? receive(client, slot, message, at) : slot
        const isContested = slot.address === (message.yourAddress ?? message.requestedAddress)
        if (!isContested || slot.phase.kind !== "bound" || slot.boundMs === undefined) return slot
        return { ...slot, dueMs: Math.min(slot.dueMs, slot.boundMs + defendIntervalMs) }
      })
      return [doubt(client, next, message, at)]
    }
    case "claimed":
      return update((slot) => {
        const { phase } = slot
        if (phase.kind !== "probing" || phase.offer.address !== event.address) return slot
        return { ...enter(slot, "declining", phase.offer, at), problem: toProblem("answered", phase.offer) }
      })
    case "timer": {
      const [due] = client.slots.toSorted((a, b) => a.dueMs - b.dueMs)
      if (due === undefined || at.nowMs < getClientDueMs(client)) return [client]
      const [next, effect] = transmit(due, at)
      const slots = client.slots.flatMap((slot) => (slot === due ? (next ?? []) : slot))
      return [{ ...client, slots, quietUntilMs: at.nowMs + sendIntervalMs }, effect]
    }
    default:
      return event satisfies never
  }
}

const enter = (slot: Slot, kind: OfferPhase, offer: Offer, { nowMs }: Moment): Slot => ({
  ...slot,
  phase: { kind, offer },
  dueMs: nowMs,
})

/** Makes a slot ask now, unless it is in an exchange with the server. */
function hasten(slot: Slot, { nowMs }: Moment): Slot {
  const { phase, problem } = slot
  const dueMs = Math.min(slot.dueMs, nowMs)
  if (phase.kind === "bound") return { ...slot, dueMs }
  const isUnanswered = problem?.kind === "silent" || problem?.kind === "unknown-server"
  return phase.kind === "asking" && isUnanswered ? { ...slot, dueMs, attempts: 0, answered: 0 } : slot
}

/** Renews all leases if `message`, which led from `before` to `client`, suggests that they are at risk. */
function doubt(before: DhcpClient, client: DhcpClient, { type, mac }: DhcpMessage, at: Moment): DhcpClient {
  const [old, slot] = [before, client].map(({ slots }) => slots.find((other) => other.mac === mac))
  // The server is about to choose an address. Most first ping it, which leaves time to remind them of the leases.
  const isJoining = slot === undefined && type === "discover" && at.nowMs - client.doubtedMs >= doubtIntervalMs
  const isBack = old?.address !== undefined && old.problem?.kind === "silent" && slot?.problem === undefined
  if (!isJoining && !isBack) return client
  const slots = client.slots.map((other) => (other === slot ? other : hasten(other, at)))
  return { ...client, slots, doubtedMs: isJoining ? at.nowMs : client.doubtedMs }
}

function configure(client: DhcpClient, settings: ClientSettings, at: Moment): DhcpClient {
  const kept = settings.wanted.map((wanted): Slot => {
    const slot = client.slots.find(({ mac, phase }) => mac === wanted.mac && phase.kind !== "releasing")
    const before = client.settings.wanted.find(({ mac }) => mac === wanted.mac)
    // The caller's address may lag behind the slot's. It counts only when it changes, as after another speaker's work.
    const hasMoved = wanted.address !== undefined && ![before?.address, slot?.address].includes(wanted.address)
    if (slot === undefined || hasMoved)
      return { ...wanted, phase: { kind: "bound" }, dueMs: at.nowMs, xid: 0, attempts: 0, answered: 0 }
    const isRenamed = wanted.hostname !== undefined && wanted.hostname !== slot.hostname
    const renamed = omitUndefined<Slot>({ ...slot, hostname: wanted.hostname })
    const canRestart = slot.phase.kind === "bound" || slot.phase.kind === "asking"
    const hasNewServer =
      slot.problem?.kind === "unknown-server" && settings.servers.join() !== client.settings.servers.join()
    if (!canRestart || !(isRenamed || hasNewServer)) return renamed
    return { ...renamed, phase: { kind: "bound" }, dueMs: at.nowMs, attempts: 0, answered: 0 }
  })
  const released = client.slots.flatMap((slot) => {
    const { mac, address, grant } = slot
    if (address === undefined || grant === undefined || kept.some((other) => other.mac === mac)) return []
    // A RELEASE goes first. After a change of the MACs, the server must free each address before its new MAC asks for it.
    return { ...enter(slot, "releasing", { address, server: grant.server }, at), dueMs: 0 }
  })
  return { ...client, settings, slots: [...kept, ...released] }
}

/** Returns the slot after its next packet, or undefined if that was its last. */
function transmit(slot: Slot, at: Moment): [Slot | undefined, (ClientEffect | undefined)?] {
  const { phase, mac, address, hostname, attempts } = slot
  const xid = phase.kind === "bound" ? Math.floor(at.random * 2 ** 32) : slot.xid
  const startedMs = phase.kind === "bound" ? at.nowMs : slot.startedMs
  // The servers of a failover pair share the clients by their MACs, but both answer one that has waited (RFC 3074).
  const elapsedSeconds = Math.ceil((at.nowMs - (startedMs ?? at.nowMs)) / 1_000)

  const send = (type: DhcpMessage["type"], fields: { [Field in keyof DhcpMessage]?: DhcpMessage[Field] | undefined }) =>
    ({ kind: "send", message: omitUndefined<DhcpMessage>({ ...fields, type, xid, mac }) }) as const
  const wait = (next: Phase, ms: number): Slot => ({ ...slot, xid, startedMs, phase: next, dueMs: at.nowMs + ms })
  const retryMs = computeBackoffMs(retryBackoff, attempts) - at.random * 1_000

  const ask = (): [Slot, ClientEffect] => {
    // A server may answer only one of the two kinds of packet, so it takes more to outdate what it has said.
    const isSilent = attempts - slot.answered >= (slot.problem === undefined ? 2 : 4)
    const problem = isSilent ? ({ kind: "silent" } as const) : slot.problem
    // `ciaddr` stays empty. A server would answer to that address, which another node may hold.
    const type = address !== undefined && attempts % 2 === 0 ? "request" : "discover"
    const discoverSeconds = type === "discover" ? elapsedSeconds : slot.discoverSeconds
    const next = { ...wait({ kind: "asking" }, retryMs), attempts: attempts + 1, problem, discoverSeconds }
    return [next, send(type, { requestedAddress: address, hostname, elapsedSeconds })]
  }
  if (!("offer" in phase)) return ask()

  const { offer, isSent } = phase
  const { server } = offer
  const request = (kind: "insisting" | "requesting", requestedAddress: Ip | undefined): [Slot, ClientEffect] => [
    wait({ kind, offer, isSent: true }, retryMs),
    send("request", { requestedAddress, server, hostname, elapsedSeconds: slot.discoverSeconds }),
  ]

  switch (phase.kind) {
    case "insisting":
      return isSent ? ask() : request("insisting", address)
    case "requesting":
      return isSent ? ask() : request("requesting", offer.address)
    case "probing":
      if (!isSent) return [wait({ ...phase, isSent: true }, probeWaitMs), { kind: "probe", address: offer.address }]
      if (!offer.isTaken) return request("requesting", offer.address)
      return [{ ...wait({ kind: "asking" }, retryMs), problem: toProblem("taken", offer) }]
    case "declining": {
      const delayMs = Math.max(declineWaitMs, retryMs)
      return [wait({ kind: "asking" }, delayMs), send("decline", { requestedAddress: offer.address, server })]
    }
    case "releasing":
      return [undefined, send("release", { clientAddress: offer.address, server })]
    default:
      return phase satisfies never
  }
}

const toProblem = (kind: "outside" | "taken" | "answered", { address, server }: Offer): LeaseProblem => ({
  kind,
  address,
  server,
})

function receive(client: DhcpClient, before: Slot, message: DhcpMessage, at: Moment): Slot {
  const { phase, problem, attempts } = before
  const { type, server, yourAddress: address } = message
  if (server === undefined || !isFromServer(type) || phase.kind === "bound" || phase.kind === "releasing") return before
  // Only an ACK counts as success, so a server that offers but never grants becomes `silent`.
  const slot = problem === undefined ? before : { ...before, answered: attempts }
  if (!isTrusted(client, server)) {
    if (problem?.kind === "unknown-server") return problem.server === server ? slot : before
    // Until the trusted server counts as silent, it may answer a moment later.
    return problem?.kind === "silent" ? { ...slot, problem: { kind: "unknown-server", server } } : before
  }
  if (type === "nak") return receiveNak(client, slot, server, at)
  if (address === undefined) return slot
  if (type === "ack") {
    const isOffered = phase.kind === "requesting" && phase.offer.address === address && !isHeld(client, address)
    return address === slot.address || isOffered ? bind(client, slot, { address, server }, message, at) : slot
  }
  if (phase.kind !== "asking") return slot
  const offer = { address, server, isTaken: [server, message.router].includes(address) }
  if (address === slot.address) return enter(slot, "requesting", offer, at)
  // A server that has lost its leases takes a Service that answers ping for a stranger. It still grants the address on request.
  return slot.address === undefined || slot.dispute === "lost"
    ? consider(client, slot, offer, at)
    : enter(slot, "insisting", offer, at)
}

function receiveNak(client: DhcpClient, slot: Slot, server: Ip, at: Moment): Slot {
  const { phase, attempts } = slot
  if (phase.kind === "waiting" || ("offer" in phase && phase.offer.server !== server)) return slot
  if (phase.kind === "insisting" && phase.isSent) return consider(client, slot, phase.offer, at)
  const refused: Slot = { ...slot, dispute: slot.dispute && "lost" }
  // The first NAK is normal: the server has lost its leases, or has offered one address twice.
  return attempts === 1 ? { ...refused, dueMs: at.nowMs } : { ...refused, problem: { kind: "nak", server } }
}

/** Probes an address that is new to the slot. One that is taken is probed too, because only an answer justifies a DECLINE. */
function consider(client: DhcpClient, slot: Slot, offer: Offer, at: Moment): Slot {
  const refusal = isHeld(client, offer.address) ? "held" : checkAddress(client.settings, offer.address)
  if (refusal === "outside" || refusal === "held")
    return { ...slot, problem: toProblem(refusal === "held" ? "taken" : refusal, offer) }
  const { address, waits = 0 } = slot
  if (address !== undefined && waits < maxWaits) {
    const dueMs = at.nowMs + retryBackoff.minMs
    return { ...slot, phase: { kind: "waiting" }, dueMs, waits: waits + 1, attempts: 0, answered: 0 }
  }
  return enter(slot, "probing", { ...offer, isTaken: offer.isTaken === true || refusal === "taken" }, at)
}

const isHeld = ({ slots }: DhcpClient, address: Ip): boolean => slots.some((slot) => slot.address === address)

function isTrusted({ settings, slots }: DhcpClient, server: Ip): boolean {
  const granting = slots.flatMap(({ grant, problem }) => (grant && !problem ? grant.server : []))
  const known = settings.servers.length > 0 ? settings.servers : granting
  return known.length === 0 || known.includes(server)
}

function bind(
  { slots }: DhcpClient,
  slot: Slot,
  { address, server }: Offer,
  { leaseSeconds, renewSeconds }: DhcpMessage,
  at: Moment,
): Slot {
  if (!leaseSeconds) return slot

  const leaseMs = leaseSeconds * 1_000
  const maxRenewMs = Math.min(refreshMs.max, Math.max(refreshMs.min, slots.length * refreshMs.perSlot))
  const renewMs = Math.min(leaseMs / 2, (renewSeconds || leaseSeconds) * 1_000, maxRenewMs)
  // dnsmasq grants the old address even after a reservation of another one, but refuses to renew it. An early renewal shows that.
  const dispute = slot.phase.kind === "insisting" ? "insisted" : undefined
  const dueMs = at.nowMs + Math.max(minRenewMs, dispute ? 0 : renewMs * (1 - 0.1 * at.random))

  const fresh = { server, expiresMs: at.nowMs + leaseMs, leaseSeconds }
  const old = address === slot.address && slot.grant?.server === server ? slot.grant : undefined
  const grant = old && Math.abs(fresh.expiresMs - old.expiresMs) < leaseMs / 3 ? old : fresh

  return {
    ...slot,
    address,
    grant,
    phase: { kind: "bound" },
    dueMs,
    boundMs: at.nowMs,
    waits: 0,
    attempts: 0,
    answered: 0,
    dispute,
    problem: undefined,
  }
}
