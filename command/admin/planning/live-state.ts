import { formatPartKey, type PartKey } from "../../../decisions/announcement/parts.ts"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import type { ServiceVerdict } from "../../../decisions/announcement/service.ts"

/** The live state, as reported by the speakers. It takes precedence over predictions from the API objects. */
export interface LiveSpeakerState {
  /** Returns, by node, whether the speakers that were asked about a Service announce it, and why. */
  readonly getVerdicts: (service: PartKey) => ReadonlyMap<string, ServiceVerdict> | undefined
  /** Returns the names of the node's BGPPeers. */
  readonly getPeers: (node: string) => readonly string[] | undefined
  /** The nodes whose speakers are alive according to the gossip protocol (memberlist). Undefined if gossip is disabled. */
  readonly speakers: ReadonlySet<string> | undefined
}

/** Indexes speaker statuses by node. Returns undefined if there are none. */
export function collectLiveState(statuses: readonly SpeakerStatus[]): LiveSpeakerState | undefined {
  if (statuses.length === 0) return undefined
  const peers = new Map(
    statuses.map(({ node, sessions, sessionsUnknown }) => [
      node,
      sessionsUnknown ? undefined : sessions.map(({ name }) => name),
    ]),
  )
  const verdicts = new Map<PartKey, Map<string, ServiceVerdict>>()
  for (const { node, services, verdicts: listed = services } of statuses)
    for (const service of listed) {
      const key = formatPartKey(service.key, service.additional)
      verdicts.set(key, (verdicts.get(key) ?? new Map()).set(node, service.verdict))
    }

  const liveMembers = statuses.flatMap(({ gossip }) => (typeof gossip === "string" ? [] : gossip.speakers))
  return {
    getVerdicts: (service) => verdicts.get(service),
    getPeers: (node) => peers.get(node),
    speakers: liveMembers.length === 0 ? undefined : new Set([...liveMembers, ...peers.keys()]),
  }
}
