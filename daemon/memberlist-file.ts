import { type SwimSettings, resolveSwimSettings } from "../cluster/swim/settings.ts"
import { parseDurationMs } from "../common/duration.ts"
import { err, ok, type Result } from "../common/result.ts"

export const memberlistFile = "/etc/metallb/memberlist/config.json"

/** Maps the keys of MetalLB's memberlist file to gossip settings. `HandoffQueueDepth` and `QueueCheckInterval` are ignored. */
const keys: Readonly<Record<string, { readonly field: keyof SwimSettings | undefined; readonly kind: Kind }>> = {
  TCPTimeout: { field: "tcpTimeoutMs", kind: "duration" },
  PushPullInterval: { field: "pushPullIntervalMs", kind: "duration" },
  ProbeTimeout: { field: "probeTimeoutMs", kind: "duration" },
  ProbeInterval: { field: "probeIntervalMs", kind: "duration" },
  GossipInterval: { field: "gossipIntervalMs", kind: "duration" },
  GossipToTheDeadTime: { field: "gossipToTheDeadMs", kind: "duration" },
  QueueCheckInterval: { field: undefined, kind: "duration" },
  IndirectChecks: { field: "indirectChecks", kind: "number" },
  RetransmitMult: { field: "retransmitMult", kind: "number" },
  SuspicionMult: { field: "suspicionMult", kind: "number" },
  SuspicionMaxTimeoutMult: { field: "suspicionMaxTimeoutMult", kind: "number" },
  AwarenessMaxMultiplier: { field: "awarenessMaxMultiplier", kind: "number" },
  GossipNodes: { field: "gossipNodes", kind: "number" },
  HandoffQueueDepth: { field: undefined, kind: "number" },
  UDPBufferSize: { field: "udpBufferBytes", kind: "number" },
  DisableTcpPings: { field: "disableTcpPings", kind: "boolean" },
  GossipVerifyIncoming: { field: "gossipVerifyIncoming", kind: "boolean" },
  GossipVerifyOutgoing: { field: "gossipVerifyOutgoing", kind: "boolean" },
  EnableCompression: { field: "enableCompression", kind: "boolean" },
}
type Kind = "duration" | "number" | "boolean"

/**
 * Parses MetalLB's memberlist configuration file, which overrides the default gossip settings.
 * Keys are case-insensitive.
 */
export function parseMemberlistSettings(text: string): Result<SwimSettings, string> {
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch {
    return err("the file is not valid JSON")
  }
  if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed))
    return err("the file must contain a JSON object")
  const byName = new Map(Object.entries(parsed).map(([key, value]) => [key.toLowerCase(), value as unknown]))
  const settings: Record<string, number | boolean> = { ...resolveSwimSettings("lan") }
  for (const [key, { field, kind }] of Object.entries(keys)) {
    const value = byName.get(key.toLowerCase())
    // This file is MetalLB's memberlist configuration. MetalLB reads a missing number as 0, which can disable gossip.
    // So require every setting.
    if (value === undefined) return err(`${key} is missing`)
    const read = readers[kind](value)
    if (read === undefined) return err(`${key} is ${JSON.stringify(value)}: ${typeErrors[kind]}`)
    if (field !== undefined) settings[field] = read
  }
  return ok(settings as unknown as SwimSettings)
}

const typeErrors: Readonly<Record<Kind, string>> = {
  duration: 'the value must be a duration such as "500ms"',
  number: "the value must be a whole number, 0 or greater",
  boolean: "the value must be true or false",
}

const readers: Readonly<Record<Kind, (value: unknown) => number | boolean | undefined>> = {
  duration(value) {
    const ms = typeof value === "string" ? parseDurationMs(value) : undefined
    return ms === undefined || ms < 0 ? undefined : ms
  },
  number: (value) => (Number.isInteger(value) && Number(value) >= 0 ? Number(value) : undefined),
  boolean: (value) => (typeof value === "boolean" ? value : undefined),
}
