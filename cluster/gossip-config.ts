import { type Ip, parseIp } from "../protocols/ip.ts"
import { encryptionOverheadBytes, deriveMetallbKeys } from "../protocols/memberlist/encryption.ts"
import { err, ok, type Result } from "../common/result.ts"
import { type SwimProfileName, type SwimSettings, resolveSwimSettings } from "./swim/settings.ts"
import type { GossipIpAndPort } from "./swim/state.ts"
import type { NodeMeta } from "./node-meta.ts"

/** The gossip actor's configuration. It must survive structured cloning. */
export interface GossipConfig {
  /** The member name. MetalLB's speakers require the Kubernetes node name. */
  readonly name: string
  readonly bindAddress: string
  /** The port for both UDP and TCP. 0 selects a port that is free for both. */
  readonly bindPort: number
  /** The address at which other nodes reach this one, if it differs from `bindAddress`. Required with `0.0.0.0` or `::`. */
  readonly advertise?: { readonly address?: string; readonly port?: number }
  /** The `secretkey` of the memberlist Secret, from which the AES-256 key is derived. Absent or empty disables encryption. */
  readonly secretKey?: Uint8Array | string
  /** The gossip timing: the name of a memberlist profile, or overrides of the LAN profile. */
  readonly profile: SwimProfileName | Partial<SwimSettings>
  /**
   * If true, this node ignores incoming gossip until it gets the list of speakers to join.
   * Other nodes then cannot elect it before it is ready.
   */
  readonly isSilentUntilPeers?: boolean
  /** The initial `NodeMeta` that this node publishes by gossip. If absent, the node publishes none, as in MetalLB. */
  readonly nodeMeta?: NodeMeta
  /** The memberlist label, at most 255 bytes of UTF-8. Nodes with different labels ignore each other. */
  readonly label?: string
}

export interface ResolvedGossipConfig {
  readonly name: string
  readonly bind: GossipIpAndPort
  /** The address and port at which other nodes reach this one. Port 0 stands for the bound port. */
  readonly advertise: { readonly address: Ip; readonly port: number }
  readonly secrets: readonly Uint8Array[]
  readonly keys: readonly Uint8Array[]
  readonly label: Uint8Array
  readonly settings: SwimSettings
  readonly overheadBytes: number
  readonly nodeMeta: NodeMeta | undefined
  readonly isSilentUntilPeers: boolean
}

/** Validates the gossip configuration and derives the encryption keys. Errors name the invalid setting, never a secret. */
export function resolveGossipConfig(config: GossipConfig): Result<ResolvedGossipConfig, string> {
  const { name, bindAddress, bindPort, advertise, secretKey, profile } = config
  if (name === "") return err("the gossip node name must not be empty")
  const bind = parseIp(bindAddress)
  if (!bind) return err(`the gossip setting bindAddress "${bindAddress}" is not an IP address`)
  const port = advertise?.port ?? bindPort
  for (const [field, value] of [
    ["bindPort", bindPort],
    ["advertise.port", port],
  ] as const)
    if (!Number.isInteger(value) || value < 0 || value > 65_535)
      return err(`the gossip setting ${field} ${value} is not a port (0 to 65535)`)
  const address = parseIp(advertise?.address ?? bind)
  if (!address) return err(`the gossip setting advertise.address "${advertise?.address}" is not an IP address`)
  if (address === "0.0.0.0" || address === "::")
    return err(`the gossip setting advertise.address is required, because other nodes cannot connect to ${address}`)

  const secret = typeof secretKey === "string" ? Buffer.from(secretKey) : secretKey
  const keys = secret && secret.length > 0 ? deriveMetallbKeys(secret) : []
  const label = Uint8Array.from(Buffer.from(config.label ?? ""))
  if (label.length > 255)
    return err(`the gossip cluster name (memberlist label) has ${label.length} bytes, but at most 255 are allowed`)

  const settings = resolveSwimSettings(profile)
  const error = validateSettings(settings)
  if (error) return err(`the gossip setting ${error}`)
  const encrypts = keys.length > 0 && settings.gossipVerifyOutgoing
  const overheadBytes = (encrypts ? encryptionOverheadBytes : 0) + (label.length > 0 ? 2 + label.length : 0)
  return ok({
    name,
    bind: { address: bind, port: bindPort },
    advertise: { address, port },
    secrets: secret && secret.length > 0 ? [secret] : [],
    keys,
    label,
    settings,
    overheadBytes,
    nodeMeta: config.nodeMeta,
    isSilentUntilPeers: config.isSilentUntilPeers ?? false,
  })
}

function validateSettings(settings: SwimSettings): string | undefined {
  for (const [field, value] of Object.entries(settings)) {
    if (typeof value === "boolean") continue
    if (!Number.isFinite(value) || value < 0) return `${field} must be a number of at least 0, not ${value}`
  }
  for (const field of ["probeIntervalMs", "gossipIntervalMs", "tcpTimeoutMs", "awarenessMaxMultiplier"] as const)
    if (settings[field] <= 0) return `${field} must be above 0`
  return undefined
}

/** Parses `192.0.2.1`, `192.0.2.1:7946`, `2001:db8::1` or `[2001:db8::1]:7946`. Returns undefined for other text. */
export function parsePeer(text: string, defaultPort: number): GossipIpAndPort | undefined {
  const bare = parseIp(text)
  if (bare) return { address: bare, port: defaultPort }
  const parts = /^(?:\[(?<six>[^\]]+)\]|(?<four>[\d.]+)):(?<port>\d{1,5})$/.exec(text)?.groups
  const address = parseIp(parts?.["six"] ?? parts?.["four"] ?? "")
  const port = Number(parts?.["port"])
  return address && port > 0 && port <= 65_535 ? { address, port } : undefined
}
