import { memoize } from "../../../common/collections.ts"
import type { ConfigurationKind } from "../../../config/validation-error.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type {
  ConfigResources,
  NodeGateways,
  EndpointSliceEntry,
  ServiceEndpoints,
  ParsedNamespace,
  ParsedNode,
  ParsedResource,
  ParsedSecret,
  ParsedService,
  ServiceKey,
} from "../../../config/objects.ts"
import { parseGateways, parseNamespace, parseNode } from "../../../kubernetes/client/watch/parse/cluster.ts"
import { configurationCollections } from "../../../kubernetes/client/watch/parse/configuration.ts"
import { parseEndpointSlice } from "../../../kubernetes/client/watch/parse/endpoints.ts"
import { parseResource } from "../../../kubernetes/client/watch/parse/resource.ts"
import { createSecretParser } from "../../../kubernetes/client/watch/parse/secret.ts"
import { parseService } from "../../../kubernetes/client/watch/parse/service.ts"
import { type JsonObject, getObjectAt, asStringMap, asString } from "../../../common/json.ts"
import { convertBGPPeer } from "../../../kubernetes/resources/convert.ts"
import { hasEnded } from "../connect/pods.ts"
import { findLastResortTaints, hasDraining, ignoresExcludeLabel } from "./load-balancer-class.ts"
import { getObjectId, isMetalLBResource, type ObjectSet } from "./objects.ts"
import { listAnnotationKeys, withAnnotations } from "../../../config/peer-sources.ts"

/** A snapshot of the cluster data that determines which addresses Services get and which nodes announce them. */
export interface ParsedCluster {
  /** Set if MetalLB's speakers run. They reject the whole configuration for any error. */
  readonly hasMetallbRules?: true
  /** True if the speakers announce a shared address even under `serviceSelectors`, as MetalLB did before 0.16.2. */
  readonly sharesWithSelectors?: boolean
  readonly services: ReadonlyMap<ServiceKey, ParsedService>
  readonly endpoints: ReadonlyMap<ServiceKey, ServiceEndpoints>
  readonly nodes: ReadonlyMap<string, ParsedNode>
  readonly configuration: ConfigResources
  /**
   * The nodes that have a speaker Pod with an IP address.
   * "off" means that none was found, so every node is assumed to run a speaker.
   */
  readonly speakers: ReadonlySet<string> | "off"
  /** True if the speakers run with `--ignore-exclude-lb`. */
  readonly ignoresExcludeLabel: boolean
  /** True if the speakers run with connection draining. */
  readonly hasDraining?: boolean
  readonly lastResortTaints: readonly string[]
}

/** Extracts the inputs of allocation and announcement decisions from Kubernetes objects, with the same code as the daemons. */
export function parseClusterObjects(
  objects: ObjectSet,
  installNamespace: string,
  includesSecrets = false,
): ParsedCluster {
  const services = new Map<ServiceKey, ParsedService>()
  const endpoints = new Map<ServiceKey, EndpointSliceEntry[]>()
  const nodes = new Map<string, ParsedNode>()
  const namespaces: ParsedNamespace[] = []
  const secrets: ParsedSecret[] = []
  const speakers = new Set<string>()
  const gateways: NodeGateways[] = []

  const readSecret = createSecretParser()
  const configuration = readResources(objects, installNamespace)
  const keys = listAnnotationKeys(configuration.peers)

  for (const object of objects.values()) {
    const { kind, namespace, name } = getObjectId(object, installNamespace)
    const whole = { ...object, metadata: { ...getObjectAt(object, "metadata"), namespace } }
    const reported = kind === "ConfigurationState" && namespace === installNamespace ? parseGateways(object) : undefined
    if (reported !== undefined) gateways.push(reported)
    if (isMetalLBResource(object)) continue

    if (kind === "Service") services.set(`${namespace}/${name}`, parseService(whole))
    else if (kind === "EndpointSlice") {
      const slice = parseEndpointSlice(whole)
      if (slice) endpoints.set(slice.service, [...(endpoints.get(slice.service) ?? []), ...slice.endpoints])
    } else if (kind === "Node") {
      const annotations = asStringMap(getObjectAt(object, "metadata")["annotations"])
      nodes.set(name, withAnnotations(parseNode(object), annotations, keys))
    } else if (kind === "Namespace") namespaces.push(parseNamespace(object))
    else if (kind === "Secret" && namespace === installNamespace) secrets.push(readSecret(encodeStringData(object)))
    else if (kind === "Pod" && namespace === installNamespace && isSpeaker(object) && !hasEnded(object))
      speakers.add(asString(getObjectAt(object, "spec")["nodeName"]))
  }

  return {
    services,
    endpoints: new Map([...endpoints].map(([key, all]) => [key, { key, endpoints: all }])),
    nodes,
    configuration: omitUndefined({
      ...configuration,
      passwordSecrets: includesSecrets ? secrets : undefined,
      nodes: [...nodes.values()],
      namespaces,
      gateways: gateways.length > 0 ? gateways : undefined,
    }),
    speakers: speakers.size === 0 ? "off" : speakers,
    hasDraining: hasDraining(objects.values(), installNamespace),
    ignoresExcludeLabel: ignoresExcludeLabel(objects.values(), installNamespace),
    lastResortTaints: findLastResortTaints(objects.values(), installNamespace),
  }
}

type Resources = Omit<ConfigResources, "nodes" | "namespaces" | "passwordSecrets">

/** A plan reads the same objects after each step, and the dashboard after each change. */
const readResource = memoize((object: JsonObject): ParsedResource => {
  const kind = object["kind"] as ConfigurationKind
  return parseResource(kind === "BGPPeer" ? convertBGPPeer(object, "v1beta2") : object, kind)
})

function readResources(objects: ObjectSet, installNamespace: string): Resources {
  const found: Record<string, ParsedResource[]> = {}
  for (const [list, { kind }] of Object.entries(configurationCollections(installNamespace))) {
    const all: ParsedResource[] = []
    found[list] = all
    for (const object of objects.values()) {
      if (object["kind"] !== kind || !isMetalLBResource(object)) continue
      if (getObjectId(object, installNamespace).namespace !== installNamespace) continue
      all.push(readResource(object))
    }
  }
  // `parseResource` gives each spec the types of its schema.
  return found as unknown as Resources
}

/** Returns true for a Pod that has an IP address and whose `app.kubernetes.io/component` or `component` label is `speaker`. */
function isSpeaker(pod: JsonObject): boolean {
  const labels = asStringMap(getObjectAt(pod, "metadata")["labels"])
  const component = labels["app.kubernetes.io/component"] ?? labels["component"]
  return component === "speaker" && asString(getObjectAt(pod, "status")["podIP"]) !== ""
}

/** Moves a Secret's `stringData` to its `data`, as the API server does. */
export function encodeStringData({ stringData, ...secret }: JsonObject): JsonObject {
  const encoded = Object.entries(getObjectAt(stringData)).flatMap(([key, text]) =>
    typeof text === "string" || text === null ? [[key, Buffer.from(text ?? "").toString("base64")]] : [],
  )
  if (encoded.length === 0) return secret
  return { ...secret, data: { ...getObjectAt(secret, "data"), ...Object.fromEntries(encoded) } }
}
