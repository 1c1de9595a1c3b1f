import type { FrrStatus, FrrSession } from "../../config/frr-host.ts"
import { getPrefixFamily, formatNeighborId } from "../../protocols/frr/configuration.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { DesiredBgpPeer, BgpSessionReport, TransportReport } from "../session/messages.ts"
import { listSessionFamilies } from "../session/offer.ts"

/** The state changes of one BGP session. They are tracked here because FRR reports only the current state. */
interface FrrSessionHistory {
  readonly state: BgpSessionReport["state"]
  readonly sinceMs: number
  readonly ups: number
  readonly downs: number
  readonly lastError?: string
}

export type FrrSessionHistories = ReadonlyMap<string, FrrSessionHistory>

/** Updates each BGP session's state and up and down counts from FRR's status. A session that FRR does not list is Idle. */
export function updateHistories(
  before: FrrSessionHistories,
  peers: readonly DesiredBgpPeer[],
  status: FrrStatus,
  skippedPeers: ReadonlyMap<string, string>,
  nowMs: number,
): FrrSessionHistories {
  return new Map(
    peers.map((peer): [string, FrrSessionHistory] => {
      const { state = "idle", lastError }: Partial<FrrSession> = findFrrSession(peer, status) ?? {}
      const known = before.get(peer.name) ?? { state: "idle", sinceMs: nowMs, ups: 0, downs: 0 }
      const reason = skippedPeers.get(peer.name) ?? lastError
      const hasChanged = known.state !== state
      return [
        peer.name,
        omitUndefined({
          state,
          sinceMs: hasChanged ? nowMs : known.sinceMs,
          ups: known.ups + Number(hasChanged && state === "established"),
          downs: known.downs + Number(hasChanged && known.state === "established"),
          lastError: reason,
        }),
      ]
    }),
  )
}

const findFrrSession = (
  { session: { address, vrf } }: DesiredBgpPeer,
  { sessions }: FrrStatus,
): FrrSession | undefined => sessions.get(formatNeighborId(address, vrf))

export function buildFrrSessionReports(
  peers: readonly DesiredBgpPeer[],
  histories: FrrSessionHistories,
  status: FrrStatus,
): readonly BgpSessionReport[] {
  return peers.map((peer) => {
    const { name, session } = peer
    const wanted = listPeerPrefixes(peer)
    const { address, port, myASN, peerASN } = session
    const { state = "idle", sinceMs = 0, ups = 0, downs = 0, lastError } = histories.get(name) ?? {}
    const {
      bfd,
      messages,
      notification,
      prefixesSent = wanted.filter((candidate) => status.announced.has(candidate)).length,
    } = findFrrSession(peer, status) ?? {}

    const disabled = (["ipv4", "ipv6"] as const).filter((family) => !listSessionFamilies(session).includes(family))
    // FRR does not report how its latest attempt ended.
    const failure: BgpSessionReport["failure"] =
      state === "established" ? undefined : notification && { kind: "other", notification }

    return omitUndefined<BgpSessionReport>({
      name,
      address,
      port,
      myASN,
      peerASN,
      state,
      sinceMs,
      lastError,
      failure: session.unresolved === undefined ? failure : { kind: "unresolved" },
      blockedFamilies:
        state === "established" && disabled.length > 0
          ? disabled.map((family) => ({ family, reason: "disabled" as const }))
          : undefined,
      prefixesDesired: wanted.length,
      prefixesSent: state === "established" ? prefixesSent : 0,
      updatesSent: messages?.sent.updates ?? 0,
      messages,
      ups,
      downs,
      transport: buildTransportReport(peer),
      bfd,
    })
  })
}

/** Returns the distinct prefixes in the peer's address families. */
export function listPeerPrefixes({ session, routes }: DesiredBgpPeer): readonly string[] {
  const families = listSessionFamilies(session)
  const all = new Set(routes.flatMap(({ prefixes }) => prefixes))
  return [...all].filter((prefix) => families.includes(getPrefixFamily(prefix)))
}

/** Returns the part of a BGP peer's desired routes that FRR already advertises. */
export const listRoutesAnnouncedByFrr = (
  { routes }: DesiredBgpPeer,
  { announced }: FrrStatus,
): DesiredBgpPeer["routes"] =>
  routes.map((group) => ({ ...group, prefixes: group.prefixes.filter((prefix) => announced.has(prefix)) }))

const buildTransportReport = ({ session, frr }: DesiredBgpPeer): TransportReport =>
  omitUndefined({
    remote: { address: session.address, port: session.port },
    authentication: session.password === undefined && frr?.passwordSecret === undefined ? "none" : "md5",
    interface: session.interface,
    vrf: session.vrf,
  })
