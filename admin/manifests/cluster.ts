import { UserError } from "../../common/user-error.ts"
import type { Cluster } from "../../kubernetes/client/cluster.ts"
import {
  type Collection,
  endpointSlices,
  namespaces,
  nodes,
  pods,
  secrets,
  services,
} from "../../kubernetes/client/collections.ts"
import { configurationCollections } from "../../kubernetes/client/facts/configuration.ts"
import { isObject, type JsonObject, listOf, objectAt, textOf } from "../../kubernetes/client/json.ts"
import { type ClusterOptions, withCluster } from "../connect/cluster.ts"
import { controllerConfigMaps } from "../../kubernetes/client/config-map-store.ts"

export interface ClusterObjects {
  /** The one that kubectl would take for an object without a namespace. */
  readonly namespace: string
  readonly objects: readonly JsonObject[]
  /** What could not be listed and is not needed for everything. */
  readonly warnings: readonly string[]
}

/** From Kubernetes 1.33 on: which families Services can have. */
const serviceCidrs: Collection = {
  path: "/apis/networking.k8s.io/v1/servicecidrs",
  resource: "servicecidrs",
  kind: "ServiceCIDR",
  apiVersion: "networking.k8s.io/v1",
}

const pageSize = 500
const maxPages = 400

/**
 * Lists everything that decisions are made on, once; nothing is written. A UserError when something essential fails.
 * `more`: what else would be good to have.
 */
export const readCluster = (
  options: ClusterOptions,
  home: string,
  parts: "everything" | "configuration",
  more: readonly Collection[] = [],
): Promise<ClusterObjects> => withCluster(options, (cluster) => listObjects(cluster, home, parts, more))

/** What decisions are made on. Without what is only useful, most can still be said. */
export function collectionsFor(home: string, parts: "everything" | "configuration") {
  const resources = Object.values(configurationCollections(home))
  return parts === "everything"
    ? {
        essential: [services, endpointSlices, nodes, namespaces, ...resources],
        useful: [pods(home, ""), serviceCidrs, controllerConfigMaps(home)],
      }
    : { essential: [nodes, namespaces, ...resources], useful: [secrets(home)] }
}

/** The same where there is a connection already. */
export async function listObjects(
  cluster: Cluster,
  home: string,
  parts: "everything" | "configuration",
  more: readonly Collection[] = [],
): Promise<ClusterObjects> {
  const { essential, useful: usual } = collectionsFor(home, parts)
  const useful = [...usual, ...more]
  const all = (collections: readonly Collection[]) => Promise.all(collections.map((one) => list(cluster, one)))
  const [needed, others] = await Promise.all([all(essential), all(useful)])
  const failed = needed.filter((found) => "failure" in found)
  const forbidden = failed.filter(({ failure }) => failure.startsWith("forbidden"))
  // Name every missing right at once. Other failures usually share one cause.
  const errors = (forbidden.length > 0 ? forbidden : failed.slice(0, 1)).map(
    ({ resource, failure }) => `cannot list ${resource}: ${failure}`,
  )
  if (forbidden.length > 0) errors.push("`troupe get services` works with fewer rights.")
  if (errors.length > 0) throw new UserError(errors.join("\n"))
  const objects = needed.flatMap((found) => ("objects" in found ? found.objects : []))
  const warnings: string[] = []
  for (const found of others)
    if ("failure" in found) warnings.push(`cannot list ${found.resource}: ${found.failure}`)
    else objects.push(...found.objects)
  return { namespace: cluster.namespace ?? "default", objects, warnings }
}

export type Listed =
  | { readonly objects: readonly JsonObject[] }
  | { readonly resource: string; readonly failure: string }

/** All of a collection. `exact`: whole numbers that a number cannot hold come as BigInt. */
export async function list(
  cluster: Pick<Cluster, "request">,
  { path, resource, kind, apiVersion, labelSelector, fieldSelector }: Collection,
  exact = false,
): Promise<Listed> {
  const objects: JsonObject[] = []
  let next: string | undefined
  for (let page = 0; page < maxPages; page++) {
    const query = { limit: pageSize, continue: next, labelSelector, fieldSelector }
    const answer = await cluster.request({ verb: "list", path, resource, query, exact })
    // A kind that is not installed has no objects.
    if (!answer.ok && answer.error.kind === "refused" && answer.error.status === 404) return { objects }
    if (!answer.ok && answer.error.kind === "refused" && answer.error.status === 403)
      return { resource, failure: `forbidden (missing right: ${listRight({ path, resource, apiVersion })})` }
    if (!answer.ok) return { resource, failure: answer.error.message }
    const items = listOf(objectAt(answer.value)["items"]).filter(isObject)
    objects.push(...items.map((item) => ({ ...item, apiVersion, kind })))
    next = textOf(objectAt(answer.value, "metadata")["continue"]) || undefined
    if (next === undefined) return { objects }
  }
  return { resource, failure: `more than ${maxPages * pageSize}` }
}

/** Names the RBAC right to list a collection, such as "list ipaddresspools.metallb.io in namespace lb". */
function listRight({ path, resource, apiVersion }: Pick<Collection, "path" | "resource" | "apiVersion">): string {
  const group = apiVersion.split("/").slice(0, -1)
  const namespace = /\/namespaces\/([^/]+)\//.exec(path)?.[1]
  return `list ${[resource, ...group].join(".")} ${namespace === undefined ? "cluster-wide" : `in namespace ${namespace}`}`
}
