import type { SpeakerStatus } from "../../actors/announcer/messages.ts"
import type { ServiceVerdict } from "../../decisions/announcement/service.ts"
import type { ServiceKey } from "../../config/facts.ts"

/** What speakers say that they have in force. It goes before what is computed from the newest objects. */
export interface Told {
  /** Of one node: undefined when its speaker was not asked, or knows no such Service. */
  readonly verdict: (node: string, service: ServiceKey) => ServiceVerdict | undefined
  /** Names of the BGPPeers that a node has. */
  readonly peers: (node: string) => readonly string[] | undefined
  /** Nodes whose speaker was asked. */
  readonly nodes: ReadonlySet<string>
  /** Those that elections count with, as the speakers hear each other. */
  readonly speakers: ReadonlySet<string> | undefined
}

export function toldBy(statuses: readonly SpeakerStatus[]): Told | undefined {
  if (statuses.length === 0) return undefined
  const byNode = new Map(
    statuses.map(({ node, services, sessions }) => [
      node,
      {
        verdicts: new Map(services.map(({ key, verdict }) => [key, verdict])),
        peers: sessions.map(({ name }) => name),
      },
    ]),
  )
  const living = statuses.flatMap(({ gossip }) => (typeof gossip === "string" ? [] : gossip.speakers))
  return {
    verdict: (node, service) => byNode.get(node)?.verdicts.get(service),
    peers: (node) => byNode.get(node)?.peers,
    nodes: new Set(byNode.keys()),
    speakers: living.length === 0 ? undefined : new Set([...living, ...byNode.keys()]),
  }
}
