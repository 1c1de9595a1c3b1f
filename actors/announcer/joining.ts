import type { SpeakerConfiguration } from "./configuration.ts"
import type { AnnouncerCache } from "./cache.ts"
import type { Layer2TableState } from "./layer2-table.ts"
import type { KnownMembers } from "./members.ts"
import type { AnnouncerConfig } from "./wiring.ts"

interface JoinState {
  readonly config: Pick<AnnouncerConfig, "gossip">
  readonly cache: Pick<AnnouncerCache, "isSynced" | "connection">
  readonly configuration: Pick<SpeakerConfiguration, "snapshot">
  readonly layer2: Pick<Layer2TableState, "report">
  readonly members: Pick<KnownMembers, "speakerAddresses" | "membership">
}

const maxNamed = 5

/**
 * Describes why this speaker has not joined the other speakers in gossip yet. The text is a clause that can follow
 * "because". Returns undefined if the speaker has joined, or if gossip is off.
 */
export function describeJoinBlocker({ config, cache, configuration, layer2, members }: JoinState): string | undefined {
  const { speakerAddresses, membership } = members
  if (config.gossip === undefined) return undefined
  if (!cache.isSynced || speakerAddresses === undefined) {
    const { connected = true, reason } = cache.connection ?? {}
    return connected
      ? "the speaker's initial sync with the API server has not finished"
      : `the speaker has no connection to the API server (${reason})`
  }
  if (configuration.snapshot === undefined) return "no valid configuration has been loaded"
  if (speakerAddresses.length === 0) return "the IP addresses of the speaker Pods are not known"
  if (membership.received === undefined) return "gossip has not started, usually for lack of the gossip key"
  const joined = new Set(membership.received.map(({ address }) => address))
  const silent = speakerAddresses.filter((address) => !joined.has(address))
  if (silent.length === 0) return undefined
  if (layer2.report === undefined) return "the thread that answers ARP and NDP has not started"
  const more = silent.length > maxNamed ? [`${silent.length - maxNamed} more`] : []
  return `no gossip reply has arrived from the speakers at ${[...silent.slice(0, maxNamed), ...more].join(", ")}`
}
