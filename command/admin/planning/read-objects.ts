import { getObjectAt, type JsonObject } from "../../../common/json.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { secretCollection } from "../../../kubernetes/client/connection/collections.ts"
import { listClusterObjects, listCollection } from "../manifests/cluster.ts"
import { createObjectSet, getObjectId, isMetalLBResource, type ObjectSet } from "../manifests/objects.ts"
import type { Manifest } from "../manifests/parse.ts"

/** The objects that a plan starts from. `warnings` has an error message for each optional kind that could not be listed. */
export interface PlanObjects {
  readonly objects: ObjectSet
  /** The context's namespace. */
  readonly namespace: string
  readonly warnings: readonly string[]
  /** True if `objects` has the Secrets of Troupe's namespace. */
  readonly hasSecrets: boolean
}

/**
 * Lists the objects for a plan. Those that it may change or prune have their `managedFields`, which a watch discards.
 * Reads Secrets only if a BGPPeer names one.
 * @throws {UserError} if an essential list fails.
 */
export async function readPlanObjects(
  cluster: ApiClient,
  installNamespace: string,
  manifests: readonly Manifest[],
): Promise<PlanObjects> {
  const getName = (object: JsonObject) => getObjectId(object, installNamespace).name
  const names = new Set(manifests.map(({ object }) => getName(object)))
  const mayChange = (object: JsonObject) => isMetalLBResource(object) || names.has(getName(object))
  const { objects, namespace, listErrors } = await listClusterObjects(
    cluster,
    installNamespace,
    "everything",
    [],
    mayChange,
  )
  const needsSecrets = [...objects, ...manifests.map(({ object }) => object)].some(
    (object) => object["kind"] === "BGPPeer" && getObjectAt(object, "spec", "passwordSecret")["name"],
  )
  const listed = needsSecrets ? await listCollection(cluster, secretCollection(installNamespace)) : undefined

  const secrets = listed && "objects" in listed ? listed.objects : undefined
  const warnings = [...listErrors.values()]
  if (listed && "failure" in listed)
    warnings.push(`no passwordSecret is checked, because \`troupe plan\` cannot list secrets: ${listed.failure}`)
  return {
    objects: createObjectSet([...objects, ...(secrets ?? [])], installNamespace),
    namespace,
    warnings,
    hasSecrets: secrets !== undefined,
  }
}
