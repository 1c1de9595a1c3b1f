import type { ValidationError } from "../../../config/validation-error.ts"
import type { BgpMode } from "../../../config/modes.ts"
import type { ConfigResources, ParsedResource } from "../../../config/objects.ts"
import { parsePools } from "../../../config/pools.ts"
import { findAdmissionErrors, prepareReview } from "../../../kubernetes/webhooks/review.ts"
import { checkReservations } from "../../../kubernetes/webhooks/pool-edit.ts"
import { webhookRules } from "../../../kubernetes/webhooks/rules.ts"
import { asObjectArray, type JsonObject } from "../../../common/json.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { defineCollection } from "../../../kubernetes/client/connection/collections.ts"
import { listCollection } from "../manifests/cluster.ts"
import { createObjectSet, getObjectId, isMetalLBResource, type ObjectSet, toObjectKey } from "../manifests/objects.ts"
import { parseClusterObjects } from "../manifests/parse-objects.ts"

const webhookCollection = defineCollection(
  "admissionregistration.k8s.io/v1",
  "validatingwebhookconfigurations",
  "ValidatingWebhookConfiguration",
)

/** Returns false if the API server knows no webhook of Troupe's. Whoever may not list the webhooks assumes that it does. */
export async function checkHasWebhook(cluster: Pick<ApiClient, "request">): Promise<boolean> {
  const listed = await listCollection(cluster, webhookCollection)
  if ("failure" in listed) return true
  const names = listed.objects.flatMap((object) => asObjectArray(object["webhooks"]).map(({ name }) => name))
  return webhookRules.some(({ name }) => names.includes(name))
}

/** Returns the errors for which the admission webhook would refuse to write `object` to a cluster with these `objects`. */
export function predictDenial(
  object: JsonObject,
  objects: ObjectSet,
  namespace: string,
  mode: BgpMode,
): readonly ValidationError[] {
  const id = getObjectId(object, namespace)
  const kind = webhookRules.find((rule) => rule.kind === id.kind)?.kind
  if (kind === undefined || kind === "BFDProfile" || !isMetalLBResource(object)) return []

  const key = toObjectKey(id)
  const relevant = objects.entries().filter(([, one]) => isMetalLBResource(one) || one["kind"] === "Node")
  const { configuration } = parseClusterObjects(new Map(relevant).set(key, object), namespace)
  const operation = objects.has(key) ? "UPDATE" : "CREATE"
  const prepared = prepareReview({ kind, operation, namespace }, namespace)
  if ("review" in prepared) return []

  // Like the webhook, read only the kinds that the review needs, and skip stored objects that violate the schema.
  const lists = prepared.needed.map((name) => {
    const all: readonly Pick<ParsedResource, "name" | "violations">[] = configuration[name]
    return [name, all.filter(({ violations }) => violations === undefined)]
  })
  const resources = Object.fromEntries(lists) as Partial<ConfigResources>
  const errors = [
    ...findAdmissionErrors({ kind, name: id.name }, resources, namespace, mode),
    ...(kind === "IPAddressPool" ? findReservationErrors(id.name, objects.get(key), resources, namespace) : []),
  ]
  if (kind !== "IPAddressPool" || !errors.some(({ other }) => other === id.name)) return errors

  // Of two pools that overlap, the later one gets the error. The webhook sorts by name, so read the refused pool last instead.
  const { others = [], own = [] } = Object.groupBy(resources.pools ?? [], ({ name }) =>
    name === id.name ? "own" : "others",
  )
  const reordered: ValidationError[] = []
  parsePools([...others, ...own], [], reordered)
  return reordered
}

function findReservationErrors(
  name: string,
  stored: JsonObject | undefined,
  { pools = [] }: Partial<ConfigResources>,
  namespace: string,
): readonly ValidationError[] {
  const after = pools.find((pool) => pool.name === name)
  if (after === undefined) return []
  const [before] = stored
    ? parseClusterObjects(createObjectSet([stored], namespace), namespace).configuration.pools
    : []
  const { errors } = checkReservations(
    { before, after },
    pools.filter((pool) => pool !== after),
  )
  return errors.map((text) => ({ object: { kind: "IPAddressPool", name }, field: "metadata.annotations", text }))
}
