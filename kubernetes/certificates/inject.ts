import { isDeepStrictEqual } from "node:util"
import { ok, type Result } from "../../common/result.ts"
import type { ApiClient } from "../client/connection/api-client.ts"
import { type Collection, crdCollection, defineCollection } from "../client/connection/collections.ts"
import { type ApiFailure, isNotFound } from "../client/connection/failure.ts"
import { isObject, type JsonObject, getObjectAt, asObjectArray } from "../../common/json.ts"
import { fieldManagerQuery } from "./secret.ts"

/** An object whose `caBundle` field must contain the CA certificate of Troupe's webhook server. */
export interface CaBundleTarget {
  readonly collection: Collection
  readonly name: string
  /** Returns a copy of `object` with the CA bundle set. Returns undefined if `object` has no webhook. */
  readonly withBundle: (object: JsonObject, caBundle: string) => JsonObject | undefined
}

export type InjectionResult = "written" | "unchanged" | "missing" | "no-webhook"

/** The objects that tell the API server which CA to trust for the webhooks. */
export const caBundleTargets: readonly CaBundleTarget[] = [
  {
    collection: defineCollection(
      "admissionregistration.k8s.io/v1",
      "validatingwebhookconfigurations",
      "ValidatingWebhookConfiguration",
    ),
    name: "metallb-webhook-configuration",
    withBundle(object, caBundle) {
      const webhooks = asObjectArray(object["webhooks"])
      if (webhooks.length === 0) return undefined
      const trusting = webhooks.map((webhook) => ({
        ...webhook,
        clientConfig: { ...getObjectAt(webhook, "clientConfig"), caBundle },
      }))
      return { ...object, webhooks: trusting }
    },
  },
  {
    collection: crdCollection,
    name: "bgppeers.metallb.io",
    withBundle(object, caBundle) {
      const spec = getObjectAt(object, "spec")
      const conversion = getObjectAt(spec, "conversion")
      const webhook = getObjectAt(conversion, "webhook")
      if (!isObject(webhook["clientConfig"])) return undefined
      const clientConfig = { ...webhook["clientConfig"], caBundle }
      return { ...object, spec: { ...spec, conversion: { ...conversion, webhook: { ...webhook, clientConfig } } } }
    },
  },
]

/** Writes the CA into the target's `caBundle` fields, unless it is already there. */
export async function injectCaBundle(
  cluster: ApiClient,
  { collection, name, withBundle }: CaBundleTarget,
  caCert: string,
  signal: AbortSignal,
): Promise<Result<InjectionResult, ApiFailure>> {
  const { resource } = collection
  const path = `${collection.path}/${name}`
  // Parse integers exactly. A CRD's schema may contain int64 values, which must not be rounded when the CRD is written back.
  const fetched = await cluster.request({ verb: "get", path, resource, hasExactIntegers: true, signal })
  if (!fetched.ok) return isNotFound(fetched.error) ? ok("missing") : fetched
  const object = getObjectAt(fetched.value)
  const wanted = withBundle(object, Buffer.from(caCert).toString("base64"))
  if (wanted === undefined) return ok("no-webhook")
  if (isDeepStrictEqual(object, wanted)) return ok("unchanged")
  const written = await cluster.request({
    verb: "update",
    path,
    resource,
    query: fieldManagerQuery,
    body: wanted,
    signal,
  })
  return written.ok ? ok("written") : written
}
