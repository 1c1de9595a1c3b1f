import { omitUndefined } from "../../common/omit-undefined.ts"
import type {
  MetallbConfigResources,
  EndpointSliceEntry,
  ServiceEndpoints,
  ParsedNamespace,
  ParsedNode,
  ParsedCustomResource,
  ParsedSecret,
  ParsedService,
  ServiceKey,
} from "../../config/objects.ts"
import { parseKubernetesNamespace, parseKubernetesNode } from "../../kubernetes/client/parse/cluster.ts"
import { getMetallbConfigApiCollections } from "../../kubernetes/client/parse/configuration.ts"
import { parseEndpointSlice } from "../../kubernetes/client/parse/endpoints.ts"
import { parseConfigurationResource } from "../../kubernetes/client/parse/resource.ts"
import { createPasswordSecretParser } from "../../kubernetes/client/parse/secret.ts"
import { parseKubernetesService } from "../../kubernetes/client/parse/service.ts"
import { type JsonObject, getObjectAt, asStringMap, asString } from "../../kubernetes/client/json.ts"
import { convertBGPPeerToApiVersion } from "../../kubernetes/resources/convert.ts"
import { doSpeakersIgnoreExcludeFromLbLabel } from "./load-balancer-class.ts"
import {
  getKubernetesObjectId,
  isMetalLBResource,
  type KubernetesObjectId,
  type KubernetesObjectMap,
} from "./objects.ts"

/** A snapshot of the cluster data that determines which addresses Services get and which nodes announce them. */
export interface ParsedClusterObjects {
  readonly services: ReadonlyMap<ServiceKey, ParsedService>
  readonly endpoints: ReadonlyMap<ServiceKey, ServiceEndpoints>
  readonly nodes: ReadonlyMap<string, ParsedNode>
  readonly configuration: MetallbConfigResources
  /**
   * The nodes that have a speaker Pod with an IP address.
   * "off" means that none was found, so every node is assumed to run a speaker.
   */
  readonly speakers: ReadonlySet<string> | "off"
  /** True if the speakers run with `--ignore-exclude-lb`. */
  readonly ignoresExcludeLabel: boolean
  /** Resources that fail schema validation, and are ignored. */
  readonly unreadable: readonly { readonly id: KubernetesObjectId; readonly text: string }[]
}

/** Extracts the inputs of allocation and announcement decisions from Kubernetes objects, with the same code as the daemons. */
export function parseClusterObjects(
  objects: KubernetesObjectMap,
  installNamespace: string,
  includesSecrets = false,
): ParsedClusterObjects {
  const services = new Map<ServiceKey, ParsedService>()
  const endpoints = new Map<ServiceKey, EndpointSliceEntry[]>()
  const nodes = new Map<string, ParsedNode>()
  const namespaces: ParsedNamespace[] = []
  const secrets: ParsedSecret[] = []
  const speakers = new Set<string>()
  const readSecret = createPasswordSecretParser()
  for (const object of objects.values()) {
    const { kind, namespace, name } = getKubernetesObjectId(object, installNamespace)
    const whole = { ...object, metadata: { ...getObjectAt(object, "metadata"), namespace } }
    if (isMetalLBResource(object)) continue
    if (kind === "Service") services.set(`${namespace}/${name}`, parseKubernetesService(whole))
    else if (kind === "EndpointSlice") {
      const slice = parseEndpointSlice(whole)
      if (slice) endpoints.set(slice.service, [...(endpoints.get(slice.service) ?? []), ...slice.endpoints])
    } else if (kind === "Node") nodes.set(name, parseKubernetesNode(object))
    else if (kind === "Namespace") namespaces.push(parseKubernetesNamespace(object))
    else if (kind === "Secret" && namespace === installNamespace) secrets.push(readSecret(encodePassword(object)))
    else if (kind === "Pod" && namespace === installNamespace && isSpeaker(object))
      speakers.add(asString(getObjectAt(object, "spec")["nodeName"]))
  }
  const { configuration, unreadable } = readResources(objects, installNamespace)
  return {
    services,
    endpoints: new Map([...endpoints].map(([key, all]) => [key, { key, endpoints: all }])),
    nodes,
    configuration: omitUndefined({
      ...configuration,
      passwordSecrets: includesSecrets ? secrets : undefined,
      nodes: [...nodes.values()],
      namespaces,
    }),
    speakers: speakers.size === 0 ? "off" : speakers,
    ignoresExcludeLabel: doSpeakersIgnoreExcludeFromLbLabel(objects.values(), installNamespace),
    unreadable,
  }
}

type Resources = Omit<MetallbConfigResources, "nodes" | "namespaces" | "passwordSecrets">

function readResources(objects: KubernetesObjectMap, installNamespace: string) {
  const unreadable: { readonly id: KubernetesObjectId; readonly text: string }[] = []
  const found: Record<string, ParsedCustomResource[]> = {}
  for (const [list, { kind }] of Object.entries(getMetallbConfigApiCollections(installNamespace))) {
    const all: ParsedCustomResource[] = []
    found[list] = all
    for (const object of objects.values()) {
      const id = getKubernetesObjectId(object, installNamespace)
      if (!isMetalLBResource(object) || id.kind !== kind || id.namespace !== installNamespace) continue
      const current = kind === "BGPPeer" ? convertBGPPeerToApiVersion(object, "v1beta2") : object
      const parsed = parseConfigurationResource(current, kind)
      if (parsed.ok) all.push(parsed.value)
      else unreadable.push({ id, text: parsed.error.map(({ message }) => message).join("; ") })
    }
  }
  // `parseConfigurationResource` has validated each spec against the schema of its kind.
  return { configuration: found as unknown as Resources, unreadable }
}

/** Returns true for a Pod that has an IP address and whose `app.kubernetes.io/component` or `component` label is `speaker`. */
function isSpeaker(pod: JsonObject): boolean {
  const labels = asStringMap(getObjectAt(pod, "metadata")["labels"])
  const component = labels["app.kubernetes.io/component"] ?? labels["component"]
  return component === "speaker" && asString(getObjectAt(pod, "status")["podIP"]) !== ""
}

/** Moves a password from `stringData` to `data`, as the API server does. */
function encodePassword(secret: JsonObject): JsonObject {
  const { password } = getObjectAt(secret, "stringData")
  if (typeof password !== "string" && password !== null) return secret
  return {
    ...secret,
    data: { ...getObjectAt(secret, "data"), password: Buffer.from(password ?? "").toString("base64") },
  }
}
