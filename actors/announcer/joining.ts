import type { SpeakerConfigurationState } from "./configuration.ts"
import type { CacheOfServicesAndNodes } from "./facts.ts"
import type { KnownGossipMembers } from "./members.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/** The state that determines whether this node has joined the gossip ring. */
interface JoinState {
  readonly config: Pick<AnnouncerConfig, "gossip">
  readonly facts: Pick<CacheOfServicesAndNodes, "isSynced" | "connection">
  readonly configuration: Pick<SpeakerConfigurationState, "snapshot">
  readonly members: Pick<KnownGossipMembers, "speakerAddresses" | "membership">
}

const maxNamed = 5

/**
 * Describes what this speaker is waiting for before it can join the other speakers in gossip. The text starts with
 * "waiting for". Returns undefined if the speaker has joined, or if gossip is off.
 */
export function describeGossipJoinBlocker({ config, facts, configuration, members }: JoinState): string | undefined {
  const { speakerAddresses, membership } = members
  if (config.gossip === undefined) return undefined
  if (!facts.isSynced || speakerAddresses === undefined) {
    const { connected = true, reason } = facts.connection ?? {}
    return connected
      ? "waiting for the initial sync with the API server"
      : `waiting for a connection to the API server (${reason})`
  }
  if (configuration.snapshot === undefined) return "waiting for a valid configuration"
  if (speakerAddresses.length === 0) return "waiting for the IP addresses of the speaker Pods"
  if (membership.received === undefined) return "waiting for the local gossip thread to start"
  const joined = new Set(membership.received.map(({ address }) => address))
  const silent = speakerAddresses.filter((address) => !joined.has(address))
  if (silent.length === 0) return undefined
  const more = silent.length > maxNamed ? [`${silent.length - maxNamed} more`] : []
  return `waiting for a reply from ${[...silent.slice(0, maxNamed), ...more].join(", ")}`
}
