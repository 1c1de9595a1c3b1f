import { isDeepStrictEqual } from "node:util"
import { ok, type Result } from "../../common/result.ts"
import type { ApiClient } from "../client/connection/api-client.ts"
import { type Collection, crdCollection, defineCollection } from "../client/connection/collections.ts"
import { type ApiFailure, isNotFound } from "../client/connection/failure.ts"
import { asObjectArray, getObjectAt } from "../../common/json.ts"
import { fieldManagerQuery } from "./secret.ts"
import type { ApiObject, ObjectOf } from "../objects.ts"
import { requestObject } from "../client/connection/requests.ts"

/** An object whose `caBundle` field must contain the CA certificate of Troupe's webhook server. */
export interface CaBundleTarget {
  readonly collection: Collection
  readonly name: string
  /** Returns a copy of `object` with the CA bundle set in the webhooks that `namespace` serves, or undefined if there is none. */
  withBundle(this: void, object: ApiObject, caBundle: string, namespace: string): ApiObject | undefined
}

export type InjectionResult = "written" | "unchanged" | "missing" | "no-webhook"

/** A Service in another namespace belongs to another installation, which has its own CA and would write it back. */
const isServedBy = (namespace: string, { clientConfig }: { readonly clientConfig?: unknown }): boolean =>
  (getObjectAt(clientConfig, "service")["namespace"] ?? namespace) === namespace

/** The objects that tell the API server which CA to trust for the webhooks. */
export const caBundleTargets: readonly CaBundleTarget[] = [
  {
    collection: defineCollection(
      "admissionregistration.k8s.io/v1",
      "validatingwebhookconfigurations",
      "ValidatingWebhookConfiguration",
    ),
    name: "metallb-webhook-configuration",
    withBundle(object: ObjectOf<"ValidatingWebhookConfiguration">, caBundle, namespace): typeof object | undefined {
      const before = asObjectArray(object.webhooks)
      if (!before.some((webhook) => isServedBy(namespace, webhook))) return undefined
      const webhooks = before.map((webhook): typeof webhook =>
        isServedBy(namespace, webhook) ? { ...webhook, clientConfig: { ...webhook.clientConfig, caBundle } } : webhook,
      )
      return { ...object, webhooks }
    },
  },
  {
    collection: crdCollection,
    name: "bgppeers.metallb.io",
    withBundle(object: ObjectOf<"CustomResourceDefinition">, caBundle, namespace): typeof object | undefined {
      const conversion = object.spec?.conversion
      const before = conversion?.webhook
      if (!before?.clientConfig || !isServedBy(namespace, before)) return undefined
      const webhook: typeof before = { ...before, clientConfig: { ...before.clientConfig, caBundle } }
      return { ...object, spec: { ...object.spec, conversion: { ...conversion, webhook } } }
    },
  },
]

/** Writes the CA into the target's `caBundle` fields, unless it is already there. */
export async function injectCaBundle(
  cluster: ApiClient,
  { collection, name, withBundle }: CaBundleTarget,
  caCert: string,
  namespace: string,
  signal: AbortSignal,
): Promise<Result<InjectionResult, ApiFailure>> {
  // Parse integers exactly. A CRD's schema may contain int64 values, which must not be rounded when the CRD is written back.
  const fetched = await requestObject(cluster, collection, { verb: "get", name, hasExactIntegers: true, signal })
  if (!fetched.ok) return isNotFound(fetched.error) ? ok("missing") : fetched
  const wanted = withBundle(fetched.value, Buffer.from(caCert).toString("base64"), namespace)
  if (wanted === undefined) return ok("no-webhook")
  if (isDeepStrictEqual(fetched.value, wanted)) return ok("unchanged")
  const written = await requestObject(cluster, collection, {
    verb: "update",
    name,
    query: fieldManagerQuery,
    body: wanted,
    signal,
  })
  return written.ok ? ok("written") : written
}
