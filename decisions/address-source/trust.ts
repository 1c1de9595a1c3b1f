import { parsePrefixes, type SourceLease } from "../../config/address-source/source.ts"
import { parseIp } from "../../protocols/ip.ts"
import { prefixContains } from "../../protocols/prefix.ts"
import type { SourceInput, SourceTimers } from "./input.ts"

/** How long a server or a router must be silent before another replaces it. A reboot takes less. */
export const minSilenceMs = 600_000
/** A lease may last for ever. */
const maxSilenceMs = 86_400_000
/** After an outage of the whole network, the known server may answer later than another. */
const graceMs = 60_000
/** A speaker has asked for this long when it reports silence. */
const detectionMs = 12_000

export const isGone = (lostMs: number | undefined, silenceMs: number, nowMs: number): boolean =>
  lostMs !== undefined && nowMs - lostMs + detectionMs >= silenceMs

interface ServerTrust {
  /** The servers to listen to. If empty, any. */
  readonly servers: readonly string[]
  /** The subnets to which the leases may move, because all nodes have moved there. */
  readonly newSubnets: readonly string[]
  /** The silence after which another server is heard. Absent if the user has listed the servers. */
  readonly silenceMs?: number
  readonly timers?: SourceTimers
}

/** No other DHCP server is heard while a known one answers, or while its leases last. */
export function chooseServers(input: SourceInput, known: readonly SourceLease[]): ServerTrust {
  const { source, status, report, timers, nowMs } = input
  const newSubnets = isRenumbered(input, known) ? (report?.subnets ?? []) : []
  const pinned = source.spec.dhcp?.servers ?? []
  if (pinned.length > 0) return { servers: pinned, newSubnets }
  const servers = [...new Set(known.map(({ server }) => server))]
  const heard = report?.leases.flatMap(({ server, problem }) => (problem ? problem.server : server) ?? [])
  const isHeard = heard?.some((server) => servers.includes(server))
  const serverLostMs = isHeard === false && known.length > 0 ? (timers.serverLostMs ?? nowMs) : undefined
  const lasting = newSubnets.length > 0 ? [] : (status.leases ?? [])
  const leaseTimesMs = lasting.map(({ leaseSeconds = Number.POSITIVE_INFINITY }) => leaseSeconds * 1_000)
  const silenceMs = Math.min(maxSilenceMs, Math.max(minSilenceMs, ...leaseTimesMs))
  const hasOther = serverLostMs !== undefined && heard?.length !== 0
  const otherServerMs = hasOther ? (timers.otherServerMs ?? nowMs) : undefined
  const isOpen = isGone(serverLostMs, silenceMs, nowMs) && nowMs - (otherServerMs ?? nowMs) >= graceMs
  return { servers: isOpen ? [] : servers, newSubnets, silenceMs, timers: { serverLostMs, otherServerMs } }
}

/** Returns true if the speaker's subnets have every node and no lease, and the user has set no range. */
function isRenumbered(input: SourceInput, known: readonly SourceLease[]): boolean {
  if (known.length === 0 || input.source.within.some(({ family }) => family === "ipv4")) return false
  return !known.some(({ address }) => isOnLink(input, address)) && hasOneSegment(input)
}

/** Returns true if the speaker's subnets have every node. */
export const hasOneSegment = (input: SourceInput): boolean =>
  input.nodes.length > 0 && input.nodes.every(({ internalIPs }) => internalIPs.some((ip) => isOnLink(input, ip)))

function isOnLink({ report }: SourceInput, address: string): boolean {
  const ip = parseIp(address)
  return ip !== undefined && parsePrefixes(report?.subnets ?? []).some((subnet) => prefixContains(subnet, ip))
}
