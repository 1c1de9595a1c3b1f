import { metallbApiGroup } from "./kind.ts"

type Fields = Readonly<Record<string, unknown>>

/** The BGPPeer fields that are identical in v1beta1 and v1beta2. The timers differ, because only v1beta2 can leave them unset. */
const shared = [
  "myASN",
  "peerASN",
  "peerAddress",
  "sourceAddress",
  "peerPort",
  "routerID",
  "password",
  "bfdProfile",
  "ebgpMultiHop",
] as const

/** Converts a BGPPeer as MetalLB does: fields that v1beta1 lacks are dropped, and unset timers become `0s`. Never throws. */
export function convertBGPPeer<Peer extends object>(peer: Peer, version: string): Peer {
  return convertFields(peer as Fields, version) as Peer
}

/** Conversion functions by CRD name. */
export const convertersByCrdName = { [`bgppeers.${metallbApiGroup}`]: convertBGPPeer }

function convertFields(peer: Fields, version: string): Fields {
  const apiVersion = `${metallbApiGroup}/${version}`
  if (peer["apiVersion"] === apiVersion) return peer
  const from = asFields(peer["spec"])
  const spec: Record<string, unknown> = {
    holdTime: from["holdTime"] ?? "0s",
    keepaliveTime: from["keepaliveTime"] ?? "0s",
  }
  for (const name of shared) if (from[name] !== undefined) spec[name] = from[name]
  const selectors = Array.isArray(from["nodeSelectors"]) ? from["nodeSelectors"].map(asFields) : []
  if (version === "v1beta1") spec["nodeSelectors"] = selectors.map(toLegacySelector)
  else if (selectors.length > 0) spec["nodeSelectors"] = selectors
  return { ...peer, apiVersion, spec }
}

const asFields = (value: unknown): Fields => (typeof value === "object" && value !== null ? (value as Fields) : {})

function toLegacySelector({ matchLabels, matchExpressions }: Fields): Fields {
  const terms = Array.isArray(matchExpressions) ? matchExpressions.map(asFields) : []
  return {
    matchLabels: matchLabels ?? {},
    matchExpressions: terms.map(({ key, operator, values }) => ({ key, operator, values: values ?? [] })),
  }
}
