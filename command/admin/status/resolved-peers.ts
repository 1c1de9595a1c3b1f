import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { LabelSelector } from "../../../config/objects.ts"
import { hasSources, sourcedFields } from "../../../config/peer-sources.ts"
import { selectorsAllow } from "../../../config/selector.ts"
import { asString, asStringArray, getObjectAt, type JsonObject } from "../../../common/json.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"
import { type ApiObject, indexByKind } from "../../../kubernetes/objects.ts"

const hostnameLabel = "kubernetes.io/hostname"
const droppedAnnotations: readonly string[] = [
  ...Object.values(sourcedFields).map(({ annotation }) => annotation),
  "kubectl.kubernetes.io/last-applied-configuration",
]

/** Returns true for a BGPPeer that takes a value from each node. */
export const variesByNode = (peer: ApiObject): boolean => hasSources({ annotations: peer.metadata?.annotations ?? {} })

/**
 * Turns BGPPeers that vary by node into plain ones, with the values in the BGPSessionStates. Nodes with equal values share a
 * BGPPeer. The first keeps the name, so that applying it replaces the original.
 * @returns The BGPAdvertisements that must name the new BGPPeers, and then the BGPPeers.
 */
export function expandPeers(objects: readonly JsonObject[]): { items: JsonObject[]; warnings: string[] } {
  const listKind = indexByKind(objects)
  const states = listKind("BGPSessionState").map((state) => getObjectAt(state, "status"))
  const nodes = listKind("Node").toSorted((a, b) => (getName(a) < getName(b) ? -1 : 1))
  const taken = new Set(listKind("BGPPeer").map(getName))
  const warnings: string[] = []
  const added = new Map<string, string[]>()

  const peers = listKind("BGPPeer").flatMap((peer) => {
    const name = getName(peer)
    const spec = getObjectAt(peer, "spec")
    if (!variesByNode(peer)) return [toManifest(peer, name, spec)]

    const byNode = new Map(states.flatMap((state) => (state["peerName"] === name ? [[state["node"], state]] : [])))
    const known = nodes.flatMap((node) => {
      const labels = node.metadata?.labels ?? {}
      if (!selectorsAllow((spec["nodeSelectors"] ?? []) as readonly LabelSelector[], labels)) return []
      const { resolved, lastError } = byNode.get(getName(node)) ?? {}
      const hostname = labels[hostnameLabel]
      if (resolved !== undefined && hostname !== undefined) return [{ hostname, values: getObjectAt(resolved) }]
      const reason = resolved === undefined ? asString(lastError) : `the Node has no label ${hostnameLabel}`
      warnings.push(`BGPPeer ${name} leaves out ${getName(node)}: ${reason || "no speaker reports its values"}`)
      return []
    })

    const groups = Map.groupBy(known, ({ values }) => JSON.stringify(values, Object.keys(values).sort()))
    return [...groups.values()].map((group, index) => {
      const own = index === 0 ? name : reserveName(name, taken)
      if (index > 0) added.set(name, [...(added.get(name) ?? []), own])
      const values = group.map(({ hostname }) => hostname)
      const nodeSelectors = [{ matchExpressions: [{ key: hostnameLabel, operator: "In", values }] }]
      const plain: JsonObject = { ...spec, ...group[0]?.values, nodeSelectors }
      if (group[0]?.values["interface"] !== undefined)
        warnings.push(
          `BGPPeer ${own} has a link-local gateway, so it becomes unnumbered. That needs a point-to-point link`,
        )
      return toManifest(peer, own, plain["interface"] ? omitUndefined({ ...plain, peerAddress: undefined }) : plain)
    })
  })

  const advertisements = listKind("BGPAdvertisement").flatMap((advertisement) => {
    const spec = getObjectAt(advertisement, "spec")
    const named = asStringArray(spec["peers"])
    const more = named.flatMap((name) => added.get(name) ?? [])
    const all = [...new Set([...named, ...more])]
    return more.length === 0 ? [] : [toManifest(advertisement, getName(advertisement), { ...spec, peers: all })]
  })
  return { items: [...advertisements, ...peers], warnings }
}

function reserveName(base: string, taken: Set<string>): string {
  let number = 2
  while (taken.has(`${base}-${number}`)) number++
  taken.add(`${base}-${number}`)
  return `${base}-${number}`
}

function toManifest(object: ApiObject, name: string, spec: JsonObject): JsonObject {
  const { namespace, labels } = object.metadata ?? {}
  const kept = Object.entries(object.metadata?.annotations ?? {}).filter(([key]) => !droppedAnnotations.includes(key))
  const annotations = kept.length === 0 ? undefined : Object.fromEntries(kept)
  const metadata = omitUndefined({ name, namespace, labels, annotations })
  return { apiVersion: object.apiVersion, kind: object.kind, metadata, spec }
}
