import { apiGroup } from "../common/api-group.ts"
import { parsePrefixFilter } from "../protocols/bgp/import-filter.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { parsePrefix } from "../protocols/prefix.ts"
import { readBooleanAnnotation, readIntegerAnnotation } from "./annotations.ts"
import type { BGPPeerSpec } from "./objects.ts"
import type { AddError } from "./validation-error.ts"
import { quoteGoString } from "./go-text.ts"
import type { PeerImportSettings, PeerSession } from "./snapshot.ts"

type Annotations = Readonly<Record<string, string>>

/** The settings that come from a BGPPeer's annotations. */
export type PeerAnnotationSettings = Pick<PeerSession, "ttlSecurityHops" | "passive" | "listenPort" | "import">

const field = "metadata.annotations"
const bgpPort = 179

/** Parses Troupe's annotations of a BGPPeer, and adds an error for each invalid annotation. */
export function parsePeerAnnotations(
  annotations: Annotations = {},
  spec: BGPPeerSpec,
  addError: AddError,
): PeerAnnotationSettings {
  // Ignoring it would open a session without the protection that was asked for.
  const tcpAo = Object.keys(annotations).find((name) => name.startsWith(`${apiGroup}/tcp-ao`))
  if (tcpAo !== undefined)
    addError(field, `${tcpAo}: TCP-AO is not supported. Remove the annotation, and set passwordSecret for TCP MD5`)
  return omitUndefined({
    ttlSecurityHops: readIntegerAnnotation(
      annotations,
      `${apiGroup}/ttl-security-hops`,
      { from: 1, to: 254 },
      addError,
    ),
    import: readImport(annotations, spec, addError),
    ...readListening(annotations, spec, addError),
  })
}

function readListening(
  annotations: Annotations,
  { interface: device }: BGPPeerSpec,
  addError: AddError,
): Pick<PeerSession, "passive" | "listenPort"> {
  const isPassive = readBooleanAnnotation(annotations, `${apiGroup}/passive`, addError)
  const port = readIntegerAnnotation(annotations, `${apiGroup}/listen-port`, { from: 1, to: 65_535 }, addError)
  const isListening = isPassive || port !== undefined
  if (isListening && device) {
    addError(
      field,
      `${apiGroup}/passive and ${apiGroup}/listen-port need a peerAddress, because inbound connections are matched by address`,
    )
  }
  return omitUndefined({ passive: isPassive || undefined, listenPort: isListening ? (port ?? bgpPort) : undefined })
}

/** Reads an annotation that must be one of `values`. The first is the default. */
function readEnum<T extends string>(
  values: readonly [T, ...T[]],
  annotations: Annotations,
  name: string,
  addError: AddError,
): T {
  const text = annotations[name]
  const found = values.find((value) => value === text)
  if (text !== undefined && found === undefined) {
    addError(field, `invalid ${name} ${quoteGoString(text)}: must be ${values.join(" or ")}`)
  }
  return found ?? values[0]
}

const actions = ["warn", "shutdown"] as const
/** The highest allowed value of the limit on imported prefixes. Imported routes use memory in the speaker and in the kernel. */
const maxImportLimit = 100_000
const defaultMaximum = 1_000
/** The maximum number of prefixes in a BGPPeer's `import-prefixes` annotation. */
const maxPrefixes = 64
/** The maximum number of prefixes in a BGPPeer's `import-sources` annotation. They are typically Pod CIDRs. */
const maxSources = 16
const defaultTable = 1790
/** The reserved routing tables: default, main and local. */
const hostTables: ReadonlySet<number> = new Set([253, 254, 255])
const importSettings = ["maximum", "maximum-action", "table", "sources"].map((name) => `${apiGroup}/import-${name}`)

function readImport(
  annotations: Annotations,
  { vrf }: BGPPeerSpec,
  addError: AddError,
): PeerImportSettings | undefined {
  const text = annotations[`${apiGroup}/import-prefixes`]
  const maximum = readIntegerAnnotation(
    annotations,
    `${apiGroup}/import-maximum`,
    { from: 1, to: maxImportLimit },
    addError,
  )
  const beyondMaximum = readEnum(actions, annotations, `${apiGroup}/import-maximum-action`, addError)

  const table = readIntegerAnnotation(annotations, `${apiGroup}/import-table`, { from: 1, to: 4_294_967_295 }, addError)
  if (table !== undefined && hostTables.has(table)) {
    addError(field, `invalid ${apiGroup}/import-table "${table}": the routing tables 253 to 255 are reserved`)
  }
  const sources = readSources(annotations[`${apiGroup}/import-sources`], addError)

  if (text === undefined) {
    const unexpected = importSettings.find((name) => annotations[name] !== undefined)
    if (unexpected !== undefined) addError(field, `${unexpected} has no effect without ${apiGroup}/import-prefixes`)
    return undefined
  }
  if (vrf) addError(field, `${apiGroup}/import-prefixes cannot be combined with vrf`)

  const prefixes = text.split(/[\s,]+(?![^{]*\})/).filter((part) => part !== "")
  if (prefixes.length === 0 || prefixes.length > maxPrefixes) {
    addError(field, `invalid ${apiGroup}/import-prefixes ${quoteGoString(text)}: must be 1 to ${maxPrefixes} prefixes`)
  }
  for (const prefix of prefixes) {
    const parsed = parsePrefixFilter(prefix)
    if (!parsed.ok) addError(field, `invalid ${apiGroup}/import-prefixes: ${parsed.error}`)
  }

  return omitUndefined({
    prefixes,
    maximum: maximum ?? defaultMaximum,
    beyondMaximum,
    table: table ?? defaultTable,
    sources,
  })
}

/** Parses the comma-separated prefixes of the `import-sources` annotation. They must be in canonical CIDR notation. */
function readSources(text: string | undefined, addError: AddError): readonly string[] | undefined {
  if (text === undefined) return undefined
  const parts = text.split(/[\s,]+/).filter((part) => part !== "")
  if (parts.length === 0 || parts.length > maxSources) {
    addError(field, `invalid ${apiGroup}/import-sources ${quoteGoString(text)}: must be 1 to ${maxSources} prefixes`)
  }
  return parts.flatMap((part) => {
    const prefix = parsePrefix(part)
    if (prefix?.text === part) return [part]
    const problem =
      prefix === undefined ? `"${part}" is not a prefix` : `"${part}" has host bits set; use ${prefix.text}`
    addError(field, `invalid ${apiGroup}/import-sources: ${problem}`)
    return []
  })
}
