import { ForbiddenError, UserError } from "../../../common/user-error.ts"
import { sourceLabel } from "../../../config/pools.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import {
  addressSourceCollection,
  type Collection,
  configStateCollection,
  endpointSliceCollection,
  namespaceCollection,
  nodeCollection,
  podCollection,
  secretCollection,
  serviceCollection,
  defineCollection,
} from "../../../kubernetes/client/connection/collections.ts"
import { configurationCollections } from "../../../kubernetes/client/watch/parse/configuration.ts"
import { withoutManagedFields } from "../../../kubernetes/client/watch/object-cache.ts"
import type { JsonObject } from "../../../common/json.ts"
import { type ClusterOptions, withCluster } from "../connect/cluster.ts"
import { controllerConfigMaps } from "../../../kubernetes/client/writers/config-map-store.ts"
import type { ObjectOf } from "../../../kubernetes/objects.ts"
import { requestList } from "../../../kubernetes/client/connection/requests.ts"

/** The objects that were read from a cluster. */
export interface ClusterObjects {
  /** The default namespace of the kubeconfig's context. */
  readonly namespace: string
  readonly objects: readonly JsonObject[]
  /** The error message for each optional collection that could not be listed, by resource name such as `pods`. */
  readonly listErrors: ReadonlyMap<string, string>
}

/** The ServiceCIDR collection, which shows the cluster's IP families. It exists since Kubernetes 1.33. */
const serviceCidrs = defineCollection("networking.k8s.io/v1", "servicecidrs", "ServiceCIDR")

const pageSize = 500
const maxPages = 400

/**
 * Connects to the cluster, and lists the objects that address allocation and announcement depend on. Also tries to list
 * `extraCollections`, but does not fail if it cannot.
 * @throws {UserError} if the connection or an essential list fails.
 */
export const readCluster = (
  options: ClusterOptions,
  installNamespace: string,
  scope: "everything" | "configuration",
  extraCollections: readonly Collection[] = [],
): Promise<ClusterObjects> =>
  withCluster(options, (cluster) => listClusterObjects(cluster, installNamespace, scope, extraCollections))

/**
 * Returns the API collections to read in order to predict address allocation and announcements. The `essential` collections are
 * required, and the `useful` ones are optional.
 */
export function listCollectionsToRead(installNamespace: string, scope: "everything" | "configuration") {
  const resources = Object.values(configurationCollections(installNamespace))
  const states = configStateCollection(installNamespace)
  const sources = addressSourceCollection(installNamespace)
  const essential = [nodeCollection, namespaceCollection, ...resources]
  if (scope === "configuration") return { essential, useful: [secretCollection(installNamespace), states, sources] }

  return {
    essential: [serviceCollection, endpointSliceCollection, ...essential],
    useful: [podCollection(installNamespace), serviceCidrs, controllerConfigMaps(installNamespace), states, sources],
  }
}

/**
 * Lists the objects that address allocation and announcement depend on, over an existing connection to the cluster.
 * @param needsManagers Selects the objects that keep their `managedFields`, which are half of a Service.
 * @throws {UserError} if an essential list fails.
 */
export async function listClusterObjects(
  cluster: ApiClient,
  installNamespace: string,
  scope: "everything" | "configuration",
  extraCollections: readonly Collection[] = [],
  needsManagers: (object: JsonObject) => boolean = () => scope === "configuration",
): Promise<ClusterObjects> {
  const { essential, useful: optional } = listCollectionsToRead(installNamespace, scope)
  const useful = [...optional, ...extraCollections]
  const keep = (object: ObjectOf<string>) => (needsManagers(object) ? object : withoutManagedFields(object))
  const listAll = (collections: readonly Collection[]) =>
    Promise.all(collections.map((collection) => listCollection(cluster, collection, { keep })))
  const [needed, others] = await Promise.all([listAll(essential), listAll(useful)])

  const failed = needed.filter((found) => "failure" in found)
  const forbidden = failed.filter(({ isForbidden }) => isForbidden)
  // Report all missing RBAC permissions together. Of other errors, report only the first, since they usually share a cause.
  if (forbidden.length > 0) throw new ListsForbiddenError(forbidden)
  if (failed[0] !== undefined) throw new UserError(describeListFailure(failed[0]))

  const objects = needed.flatMap((found) => ("objects" in found ? found.objects : []))
  const listErrors = new Map<string, string>()
  for (const found of others)
    if ("failure" in found) listErrors.set(found.resource, describeListFailure(found))
    else objects.push(...found.objects)
  // Whoever uses no AddressSource needs no permission to list them.
  if (!objects.some((object) => sourceLabel in (object.metadata?.labels ?? {}))) listErrors.delete("addresssources")
  return { namespace: cluster.namespace ?? "default", objects, listErrors }
}

/** The objects of a collection, or the error that prevented listing it. */
export type CollectionListing<Kind extends string = string> =
  | { readonly objects: readonly ObjectOf<Kind>[]; readonly lacksCrd?: true }
  | { readonly resource: string; readonly failure: string; readonly isForbidden?: true }

interface ListOptions<Kind extends string> {
  /** If true, integers that are too large for a JavaScript number become BigInt. */
  readonly hasExactIntegers?: boolean
  /** Reduces each object before the next page is read. */
  readonly keep?: (object: ObjectOf<Kind>) => ObjectOf<Kind>
}

/** Lists all objects of an API collection, following pagination. The list is empty if the resource's CRD is not installed. */
export async function listCollection<Kind extends string>(
  cluster: Pick<ApiClient, "request">,
  collection: Collection<Kind>,
  { hasExactIntegers = false, keep = (object) => object }: NoInfer<ListOptions<Kind>> = {},
): Promise<CollectionListing<Kind>> {
  const { resource, kind, apiVersion } = collection
  const objects: ObjectOf<Kind>[] = []
  let next: string | undefined

  for (let page = 0; page < maxPages; page++) {
    const query = { limit: pageSize, continue: next }
    const answer = await requestList(cluster, collection, { query, hasExactIntegers })
    if (!answer.ok && answer.error.kind === "refused" && answer.error.status === 404) return { objects, lacksCrd: true }
    if (!answer.ok && answer.error.kind === "refused" && answer.error.status === 403)
      return {
        resource,
        failure: `forbidden (missing permission: ${describeListPermission(collection)})`,
        isForbidden: true,
      }
    if (!answer.ok) return { resource, failure: answer.error.message }
    objects.push(...answer.value.items.map((item) => keep({ ...item, apiVersion, kind })))
    next = answer.value.next
    if (next === undefined) return { objects }
  }
  return {
    resource,
    failure: `the cluster has too many ${kind} objects. This command reads at most ${maxPages * pageSize}`,
  }
}

/**
 * Lists all objects of a collection.
 * @throws {UserError} if the list fails.
 */
export async function requireCollection<Kind extends string>(
  cluster: Pick<ApiClient, "request">,
  collection: Collection<Kind>,
): Promise<readonly ObjectOf<Kind>[]> {
  const listed = await listCollection(cluster, collection)
  if ("failure" in listed) throw new (listed.isForbidden ? ForbiddenError : UserError)(describeListFailure(listed))
  return listed.objects
}

type ListFailure = Extract<CollectionListing, { readonly failure: string }>

export const describeListFailure = ({ resource, failure }: ListFailure): string => `cannot list ${resource}: ${failure}`

/** The user may not list some of the objects without which nothing can be predicted. */
export class ListsForbiddenError extends ForbiddenError {
  readonly summary: string

  constructor(failures: readonly ListFailure[]) {
    const hint = "`troupe get services` needs fewer RBAC permissions than this command."
    super([...failures.map(describeListFailure), hint].join("\n"))
    this.summary = `the rest of the cluster (missing permissions: list ${failures.map(({ resource }) => resource).join(", ")})`
  }
}

/** Describes the RBAC permission needed to list a collection, such as "list ipaddresspools.metallb.io in namespace lb". */
function describeListPermission({ path, resource, apiVersion }: Collection): string {
  const group = apiVersion.split("/").slice(0, -1)
  const namespace = /\/namespaces\/([^/]+)\//.exec(path)?.[1]
  return `list ${[resource, ...group].join(".")} ${namespace === undefined ? "cluster-wide" : `in namespace ${namespace}`}`
}
