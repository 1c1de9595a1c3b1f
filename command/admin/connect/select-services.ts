import { UsageError, UserError } from "../../../common/user-error.ts"
import { matchesSelector, parseKubectlSelector } from "../../../config/selector.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { defineCollection } from "../../../kubernetes/client/connection/collections.ts"
import { type JsonObject, asString, asStringArray, asStringMap, asObjectArray } from "../../../common/json.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { requireCollection } from "../manifests/cluster.ts"
import { parseServiceName } from "./service-name.ts"
import { type ApiObject, type Service, indexByKind } from "../../../kubernetes/objects.ts"
import { getName, getNamespace } from "../../../kubernetes/client/connection/metadata.ts"

/** The flags -n, -A and -l, with the same meaning as in kubectl. */
export interface ServiceScope {
  readonly namespace?: string
  readonly allNamespaces?: boolean
  readonly selector?: string
}

/** Returns the `namespace/name` of a Service object. */
export const getServiceKey = (service: ApiObject): string => `${getNamespace(service) || "default"}/${getName(service)}`

/** Returns the addresses in a Service's `status.loadBalancer.ingress`. */
export const getIngressAddresses = (service: Service | undefined): readonly string[] =>
  asObjectArray(service?.status?.loadBalancer?.ingress).flatMap(({ ip }) => asString(ip) || [])

/**
 * Returns a predicate that filters objects by the flags -n (namespace) and -l (labels). Without -n, every namespace matches.
 *
 * @throws {UsageError} if the selector is malformed.
 */
export function createScopeFilter({ namespace, selector = "" }: ServiceScope): (object: ApiObject) => boolean {
  const parsed = parseKubectlSelector(selector)
  if (!parsed.ok) throw new UsageError(`Invalid label selector "${selector}". Example: -l app=web,tier!=test.`)
  return (object) =>
    (namespace === undefined || getServiceKey(object).startsWith(`${namespace}/`)) &&
    matchesSelector(parsed.value, asStringMap(object.metadata?.labels))
}

/**
 * Returns the Services that match a command-line argument and the flags -n, -A and -l.
 * @throws {UserError} if `name` matches no Service.
 */
export function selectServices(
  objects: Iterable<JsonObject>,
  /** A Service name, `namespace/name` or an IP address. Undefined selects all LoadBalancer Services. */
  name: string | undefined,
  scope: ServiceScope,
  /** The namespace in which to look up a Service name if neither -n nor -A is given. */
  defaultNamespace: string,
): readonly Service[] {
  const listKind = indexByKind(objects)
  const inScope = listKind("Service").filter(createScopeFilter(scope))
  if (name === undefined) return inScope.filter((service) => service.spec?.type === "LoadBalancer")

  const ip = parseIp(name)
  if (ip !== undefined) {
    const holders = inScope.filter((service) => hasAddress(service, ip))
    if (holders.length > 0) return holders
    const location = scope.namespace === undefined ? "" : ` in namespace ${scope.namespace}`
    throw new UserError(`No Service${location} has the address ${ip}.`)
  }

  const key = resolveServiceKey(name, scope, defaultNamespace)
  const namesakes = inScope.filter((service) => getServiceKey(service).endsWith(`/${name}`))
  const found = key === undefined ? namesakes : inScope.filter((service) => getServiceKey(service) === key)
  if (found.length > 0) return found
  const hint = namesakes[0] === undefined ? "" : ` Did you mean ${getServiceKey(namesakes[0])}?`
  throw new UserError(`Service ${key ?? name} not found.${hint}`)
}

const hasAddress = (service: Service, ip: string): boolean =>
  [...getIngressAddresses(service), ...asStringArray(service.spec?.externalIPs)].some(
    (address) => parseIp(address) === ip,
  )

/**
 * Lists the Services of a cluster and applies `selectServices`.
 * Lists only one namespace if possible, which needs fewer permissions.
 * @throws {UserError} if the list fails, or `name` matches no Service.
 */
export async function fetchServices(
  cluster: ApiClient,
  name: string | undefined,
  scope: ServiceScope,
): Promise<readonly Service[]> {
  const defaultNamespace = cluster.namespace ?? "default"
  const key = name === undefined ? undefined : resolveServiceKey(name, scope, defaultNamespace)
  const namespace = key?.split("/")[0] ?? scope.namespace
  const collection = defineCollection("v1", "services", "Service", namespace && encodeURIComponent(namespace))
  const services = await requireCollection(cluster, collection)
  return selectServices(services, name, scope, defaultNamespace)
}

/** Resolves a command-line argument to a Service's `namespace/name`. Returns undefined if it could match several Services. */
function resolveServiceKey(
  name: string,
  { namespace, allNamespaces }: ServiceScope,
  defaultNamespace: string,
): string | undefined {
  if (parseIp(name) !== undefined || (allNamespaces === true && !name.includes("/"))) return undefined
  return parseServiceName(name, namespace).toNamespacedName(defaultNamespace)
}
