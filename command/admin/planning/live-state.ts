import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import type { ServiceVerdict } from "../../../decisions/announcement/service.ts"
import type { ServiceKey } from "../../../config/objects.ts"

/** The live state, as reported by the speakers. It takes precedence over predictions from the API objects. */
export interface LiveSpeakerState {
  /**
   * Returns whether a node's speaker announces a Service, and why. Returns undefined if the speaker was not queried or does not
   * know the Service.
   */
  readonly getVerdict: (node: string, service: ServiceKey) => ServiceVerdict | undefined
  /** Returns the names of the node's BGPPeers. */
  readonly getPeers: (node: string) => readonly string[] | undefined
  /** The nodes whose speakers are alive according to the gossip protocol (memberlist). Undefined if gossip is disabled. */
  readonly speakers: ReadonlySet<string> | undefined
}

/** Indexes speaker statuses by node. Returns undefined if there are none. */
export function collectLiveState(statuses: readonly SpeakerStatus[]): LiveSpeakerState | undefined {
  if (statuses.length === 0) return undefined
  const byNode = new Map(
    statuses.map(({ node, services, sessions, sessionsUnknown }) => [
      node,
      {
        verdicts: new Map(services.map(({ key, verdict }) => [key, verdict])),
        peers: sessionsUnknown ? undefined : sessions.map(({ name }) => name),
      },
    ]),
  )
  const liveMembers = statuses.flatMap(({ gossip }) => (typeof gossip === "string" ? [] : gossip.speakers))
  return {
    getVerdict: (node, service) => byNode.get(node)?.verdicts.get(service),
    getPeers: (node) => byNode.get(node)?.peers,
    speakers: liveMembers.length === 0 ? undefined : new Set([...liveMembers, ...byNode.keys()]),
  }
}
