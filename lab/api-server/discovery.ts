import { omitUndefined } from "../../common/omit-undefined.ts"
import type { JsonObject } from "../../kubernetes/schema/json.ts"
import { type ServedKind, getApiVersion } from "./kinds/kind.ts"
import { storageVersionHash } from "./names.ts"
import type { KindRegistry } from "./registry.ts"

export const serverVersion: JsonObject = {
  major: "1",
  minor: "36",
  emulationMajor: "1",
  emulationMinor: "36",
  minCompatibilityMajor: "1",
  minCompatibilityMinor: "35",
  gitVersion: "v1.36.2",
  gitCommit: "",
  gitTreeState: "",
  buildDate: "1970-01-01T00:00:00Z",
  goVersion: "go1.26.11",
  compiler: "gc",
  platform: "linux/amd64",
}

type GroupVersionKind = readonly [group: string, version: string, kind: string]

// The subresources, such as `pods/eviction`, whose body has a different kind than their parent resource.
const otherKinds: Readonly<Record<string, GroupVersionKind>> = {
  "pods/attach": ["", "", "PodAttachOptions"],
  "pods/binding": ["", "", "Binding"],
  "pods/eviction": ["policy", "v1", "Eviction"],
  "pods/exec": ["", "", "PodExecOptions"],
  "pods/portforward": ["", "", "PodPortForwardOptions"],
  "pods/proxy": ["", "", "PodProxyOptions"],
  "nodes/proxy": ["", "", "NodeProxyOptions"],
  "services/proxy": ["", "", "ServiceProxyOptions"],
  "serviceaccounts/token": ["authentication.k8s.io", "v1", "TokenRequest"],
}
const subVerbs: Readonly<Record<string, readonly string[]>> = {
  attach: ["create", "get"],
  binding: ["create"],
  eviction: ["create"],
  exec: ["create", "get"],
  finalize: ["update"],
  log: ["get"],
  portforward: ["create", "get"],
  proxy: ["create", "delete", "get", "patch", "update"],
  token: ["create"],
}

function getSubresourceKind(kind: ServedKind, name: string): GroupVersionKind {
  if (name === "scale") return ["autoscaling", "v1", "Scale"]
  return otherKinds[`${kind.resource}/${name}`] ?? getOwnKind(kind)
}

/** Returns the group, version and kind that API discovery lists for a resource. */
function getOwnKind(kind: ServedKind): GroupVersionKind {
  // Like kube-apiserver, leave the group and version empty for built-in resources.
  return kind.isCustom ? [kind.group, kind.version, kind.kind] : ["", "", kind.kind]
}

function getSubresourceVerbs(name: string): readonly string[] {
  return subVerbs[name] ?? ["get", "patch", "update"]
}

/** Groups the served kinds by API group and then by version. The preferred version of each API group comes first. */
function groupKinds(registry: KindRegistry): Map<string, Map<string, ServedKind[]>> {
  const result = new Map<string, Map<string, ServedKind[]>>()
  for (const kind of registry.kinds) {
    const versions = result.get(kind.group) ?? new Map<string, ServedKind[]>()
    result.set(kind.group, versions)
    versions.set(kind.version, [...(versions.get(kind.version) ?? []), kind])
  }
  for (const [group, versions] of result) {
    const sorted = [...versions].sort(([a], [b]) => getVersionPriority(b) - getVersionPriority(a))
    for (const [, kinds] of sorted) kinds.sort((a, b) => (a.resource < b.resource ? -1 : 1))
    result.set(group, new Map(sorted))
  }
  return result
}

/** Returns a sort key for the order v2, v1, v1beta2, v1beta1, v1alpha1. */
function getVersionPriority(version: string): number {
  const [, major = "0", stage = "", minor = "0"] = /^v(\d+)(?:(alpha|beta)(\d+))?$/.exec(version) ?? []
  const weight = stage === "" ? 2 : stage === "beta" ? 1 : 0
  return weight * 1e6 + Number(major) * 1e3 + Number(minor)
}

/** Builds the aggregated discovery document (`apidiscovery.k8s.io/v2`). */
export function buildAggregatedDiscovery(registry: KindRegistry, isCore: boolean): JsonObject {
  const items = [...groupKinds(registry)]
    .filter(([group]) => (group === "") === isCore)
    .map(([group, versions]) => ({
      metadata: group === "" ? {} : { name: group },
      versions: [...versions].map(([version, kinds]) => ({
        version,
        resources: kinds.map(toAggregatedResource),
        freshness: "Current",
      })),
    }))
  return { kind: "APIGroupDiscoveryList", apiVersion: "apidiscovery.k8s.io/v2", metadata: {}, items }
}

function toAggregatedResource(kind: ServedKind): JsonObject {
  return omitUndefined({
    resource: kind.resource,
    responseKind: toResponseKind(getOwnKind(kind)),
    scope: kind.isNamespaced ? "Namespaced" : "Cluster",
    singularResource: kind.singular,
    verbs: kind.verbs,
    shortNames: kind.shortNames.length === 0 ? undefined : kind.shortNames,
    categories: kind.categories.length === 0 ? undefined : kind.categories,
    subresources:
      kind.subresources.length === 0
        ? undefined
        : kind.subresources.map((name) => ({
            subresource: name,
            responseKind: toResponseKind(getSubresourceKind(kind, name)),
            verbs: getSubresourceVerbs(name),
          })),
  })
}

function toResponseKind([group, version, kind]: GroupVersionKind): JsonObject {
  return { group, version, kind }
}

/** Builds an unaggregated discovery document for older clients. Returns undefined for an unknown path. */
export function buildLegacyDiscovery(registry: KindRegistry, path: readonly string[]): JsonObject | undefined {
  const [root, first, second] = path
  const all = groupKinds(registry)
  if (root === "api" && path.length === 1) {
    return { kind: "APIVersions", versions: ["v1"], serverAddressByClientCIDRs: [] }
  }
  if (root === "api" && first === "v1" && path.length === 2)
    return buildResourceList("", "v1", all.get("")?.get("v1") ?? [])
  if (root !== "apis") return undefined
  const named = [...all]
    .filter(([group]) => group !== "")
    .map(([group, versions]) => buildApiGroup(group, [...versions.keys()]))
  if (path.length === 1) return { kind: "APIGroupList", apiVersion: "v1", groups: named }
  const versions = first === undefined ? undefined : all.get(first)
  if (first === undefined || versions === undefined) return undefined
  if (path.length === 2) return { kind: "APIGroup", apiVersion: "v1", ...buildApiGroup(first, [...versions.keys()]) }
  const kinds = second === undefined ? undefined : versions.get(second)
  if (second === undefined || kinds === undefined || path.length !== 3) return undefined
  return { ...buildResourceList(first, second, kinds), apiVersion: "v1" }
}

function buildApiGroup(name: string, versions: readonly string[]): JsonObject {
  const entries = versions.map((version) => ({ groupVersion: `${name}/${version}`, version }))
  return { name, versions: entries, preferredVersion: entries[0] }
}

function buildResourceList(group: string, version: string, kinds: readonly ServedKind[]): JsonObject {
  return {
    kind: "APIResourceList",
    groupVersion: getApiVersion({ group, version }),
    resources: kinds.flatMap((kind) => [
      describeResource(kind),
      ...kind.subresources.map((name) => describeSubresource(kind, name)),
    ]),
  }
}

function describeResource(kind: ServedKind): JsonObject {
  return omitUndefined({
    name: kind.resource,
    singularName: kind.singular,
    namespaced: kind.isNamespaced,
    kind: kind.kind,
    verbs: kind.verbs,
    shortNames: kind.shortNames.length === 0 ? undefined : kind.shortNames,
    categories: kind.categories.length === 0 ? undefined : kind.categories,
    storageVersionHash: kind.verbs.includes("watch")
      ? storageVersionHash(kind.group, kind.version, kind.kind)
      : undefined,
  })
}

function describeSubresource(kind: ServedKind, name: string): JsonObject {
  const [subGroup, subVersion, subKindName] = getSubresourceKind(kind, name)
  const hasOwnGroup = subVersion !== "" && !kind.isCustom
  return omitUndefined({
    name: `${kind.resource}/${name}`,
    singularName: "",
    namespaced: kind.isNamespaced,
    group: hasOwnGroup ? subGroup : undefined,
    version: hasOwnGroup ? subVersion : undefined,
    kind: subKindName,
    verbs: getSubresourceVerbs(name),
  })
}
