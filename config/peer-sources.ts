import { apiGroup } from "../common/api-group.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { err, ok, type Result } from "../common/result.ts"
import { getIpFamily, type IpFamily, parseIp } from "../protocols/ip.ts"
import { parsePrefix } from "../protocols/prefix.ts"
import { quoteGoString } from "./go-text.ts"
import { validateLabelKey } from "./name-syntax.ts"
import type { BGPPeerSpec, ParsedNode, ParsedResource } from "./objects.ts"
import type { Peer, PeerSources, SourcedField, ValueSource } from "./snapshot.ts"
import type { AddError } from "./validation-error.ts"

const onNode = ["label", "annotation"] as const
const ownAddress = ["subnet", "interface", ...onNode] as const

/** The fields that can differ by node, each with its annotation and the sources that it accepts. */
export const sourcedFields = {
  peerAddress: { annotation: `${apiGroup}/peer-address-from`, kinds: ["default-gateway", ...onNode] },
  sourceAddress: { annotation: `${apiGroup}/source-address-from`, kinds: ownAddress },
  myASN: { annotation: `${apiGroup}/my-asn-from`, kinds: onNode },
  peerASN: { annotation: `${apiGroup}/peer-asn-from`, kinds: onNode },
  routerID: { annotation: `${apiGroup}/router-id-from`, kinds: ownAddress },
} as const

type Annotated = Pick<ParsedResource, "annotations">

const fields = Object.keys(sourcedFields) as readonly SourcedField[]

/** The field of the spec that rules out each annotation. */
const conflicts = { peerAddress: "interface", myASN: "localASN", peerASN: "dynamicASN" } as const

/** Returns the text of the annotation that replaces a field, valid or not. */
export const getSourceText = ({ annotations }: Annotated, field: SourcedField): string | undefined =>
  annotations?.[sourcedFields[field].annotation]

export const hasSources = (peer: Annotated): boolean => fields.some((field) => getSourceText(peer, field) !== undefined)

export const listSources = (sources: PeerSources = {}) =>
  Object.entries(sources) as readonly (readonly [SourcedField, ValueSource])[]

export const isOnNode = ({ kind }: ValueSource): boolean => kind === "label" || kind === "annotation"

export const dependsOnHost = ({ from }: Peer): boolean => listSources(from).some(([, source]) => !isOnNode(source))

/** Parses a BGPPeer's `…-from` annotations. Returns undefined if it has none. */
export function parsePeerSources(peer: ParsedResource<BGPPeerSpec>, addError: AddError): PeerSources | undefined {
  const address = parseIp(peer.spec.peerAddress ?? "")
  const family = address === undefined ? "ipv6" : getIpFamily(address)
  const sources = fields.flatMap((field) => {
    const text = getSourceText(peer, field)
    if (text === undefined) return []
    const { annotation, kinds } = sourcedFields[field]
    const conflict = conflicts[field as keyof typeof conflicts]
    if (peer.spec[conflict]) addError("metadata.annotations", `${annotation} cannot be combined with ${conflict}`)
    const source = parseSource(text, kinds, field === "routerID" ? "ipv4" : family)
    if (source.ok) return [[field, source.value] as const]
    addError("metadata.annotations", `invalid ${annotation} ${quoteGoString(text)}: ${source.error}`)
    return []
  })
  return sources.length === 0 ? undefined : Object.fromEntries(sources)
}

const forms = {
  "default-gateway": "default-gateway, default-gateway:INTERFACE",
  subnet: "subnet:CIDR",
  interface: "interface:NAME",
  label: "label:KEY",
  annotation: "annotation:KEY",
}

function parseSource(
  text: string,
  kinds: readonly ValueSource["kind"][],
  family: IpFamily,
): Result<ValueSource, string> {
  const kind = kinds.find((known) => text.startsWith(`${known}:`) || (text === known && known === "default-gateway"))
  if (kind === undefined) return err(`must be one of ${kinds.map((known) => forms[known]).join(", ")}`)
  const source = { kind, name: text.slice(kind.length + 1) }
  if (text === kind) return ok(source)
  if (isOnNode(source)) {
    // Kubernetes ignores case when it checks the key of an annotation.
    const error = validateLabelKey(kind === "label" ? source.name : source.name.toLowerCase())
    return error === undefined ? ok(source) : err(error)
  }
  if (kind !== "subnet")
    return /^[!-.0-~]{1,15}$/.test(source.name)
      ? ok(source)
      : err("an interface name has 1 to 15 characters, without spaces and slashes")
  if (parsePrefix(source.name)?.family === family) return ok(source)
  return err(`the subnet must be an ${family === "ipv4" ? "IPv4" : "IPv6"} prefix`)
}

/** Returns the keys of the Node annotations that BGPPeers read. */
export const listAnnotationKeys = (peers: readonly Annotated[]): readonly string[] =>
  peers.flatMap((peer) =>
    fields.flatMap((field) => /^annotation:(.+)/.exec(getSourceText(peer, field) ?? "")?.[1] ?? []),
  )

/** Adds those of a Node's annotations that BGPPeers read. */
export function withAnnotations(
  node: ParsedNode,
  all: Readonly<Record<string, string>>,
  keys: readonly string[],
): ParsedNode {
  const named = Object.entries(all).filter(([key]) => keys.includes(key))
  return named.length === 0 ? node : { ...node, annotations: Object.fromEntries(named) }
}

/** Fills in the values that a peer takes from the labels and annotations of a Node. */
export function bindToNode(peer: Peer, node: ParsedNode | undefined): Peer {
  if (peer.from === undefined || node === undefined) return peer
  const bound = listSources(peer.from).map(([field, source]) => {
    const values = { label: node.labels, annotation: node.annotations }[source.kind as string] ?? {}
    const value = Object.hasOwn(values, source.name) ? values[source.name] : undefined
    return [field, omitUndefined({ ...source, value })]
  })
  return { ...peer, from: Object.fromEntries(bound) }
}
