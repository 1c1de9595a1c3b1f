import type { JsonObject } from "../../../common/json.ts"

/** The namespaces of Troupe's resources and of the scenarios' Services. */
export const installNamespace = "metallb-system"
export const apps = "troupe-apps"
/** A second namespace, with the label `team: blue`. */
export const team = "troupe-team"

const custom = (kind: string, name: string, spec: JsonObject, version = "v1beta1"): JsonObject => ({
  apiVersion: `metallb.io/${version}`,
  kind,
  metadata: { name, namespace: installNamespace },
  spec,
})

export const pool = (name: string, addresses: readonly string[], more: JsonObject = {}): JsonObject =>
  custom("IPAddressPool", name, { addresses, ...more })
export const layer2Advertisement = (name: string, spec: JsonObject = {}) => custom("L2Advertisement", name, spec)
export const bgpAdvertisement = (name: string, spec: JsonObject = {}) => custom("BGPAdvertisement", name, spec)
export const bgpPeer = (name: string, spec: JsonObject, version = "v1beta2") => custom("BGPPeer", name, spec, version)
export const bfdProfile = (name: string, spec: JsonObject = {}) => custom("BFDProfile", name, spec)
export const community = (name: string, communities: readonly JsonObject[]) =>
  custom("Community", name, { communities })

export interface ServiceOptions {
  readonly namespace?: string
  readonly labels?: Readonly<Record<string, string>>
  /** Annotations without the prefix `metallb.io/`. */
  readonly metallbAnnotations?: Readonly<Record<string, string>>
  readonly annotations?: Readonly<Record<string, string>>
  readonly spec?: JsonObject
}

export function service(name: string, options: ServiceOptions = {}): JsonObject {
  const { namespace = apps, labels = {}, metallbAnnotations = {}, annotations = {}, spec = {} } = options
  const prefixed = Object.fromEntries(
    Object.entries(metallbAnnotations).map(([key, value]) => [`metallb.io/${key}`, value]),
  )
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, namespace, labels, annotations: { ...annotations, ...prefixed } },
    spec: { type: "LoadBalancer", selector: { app: name }, ports: [{ name: "p80", port: 80 }], ...spec },
  }
}

export const dualStack = (ipFamilyPolicy: "PreferDualStack" | "RequireDualStack"): ServiceOptions => ({
  spec: { ipFamilyPolicy, ipFamilies: ["IPv4", "IPv6"] },
})
