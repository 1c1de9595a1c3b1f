import { asStringArray, asStringMap } from "../../common/json.ts"
import { validateLabelKey, validateLabelValue } from "../../config/name-syntax.ts"
import { invalidValue, type StatusCause } from "./causes.ts"
import type { OpenApiSchema } from "./openapi.ts"

const MAX_ANNOTATION_BYTES = 256 * 1024

const text: OpenApiSchema = { type: "string" }
const texts: OpenApiSchema = { type: "object", additionalProperties: text }

/** The schema of `metadata`. */
export const objectMetaSchema: OpenApiSchema = {
  type: "object",
  properties: {
    name: text,
    generateName: text,
    namespace: text,
    selfLink: text,
    uid: text,
    resourceVersion: text,
    generation: { type: "integer" },
    creationTimestamp: { type: "string", nullable: true },
    deletionTimestamp: { type: "string", nullable: true },
    deletionGracePeriodSeconds: { type: "integer", nullable: true },
    labels: texts,
    annotations: texts,
    finalizers: { type: "array", items: text, "x-kubernetes-list-type": "set", "x-kubernetes-patch-strategy": "merge" },
    ownerReferences: {
      type: "array",
      "x-kubernetes-list-type": "map",
      "x-kubernetes-list-map-keys": ["uid"],
      "x-kubernetes-patch-merge-key": "uid",
      "x-kubernetes-patch-strategy": "merge",
      items: {
        type: "object",
        properties: {
          apiVersion: text,
          kind: text,
          name: text,
          uid: text,
          controller: { type: "boolean", nullable: true },
          blockOwnerDeletion: { type: "boolean", nullable: true },
        },
      },
    },
    managedFields: {
      type: "array",
      items: {
        type: "object",
        properties: {
          manager: text,
          operation: text,
          apiVersion: text,
          time: { type: "string", nullable: true },
          fieldsType: text,
          fieldsV1: { type: "object", nullable: true, "x-kubernetes-preserve-unknown-fields": true },
          subresource: text,
        },
      },
    },
  },
}

/** Returns the errors of the labels, annotations and finalizers, which have the same rules in every kind. */
export function validateMetadataKeys(
  metadata: Partial<Record<"labels" | "annotations" | "finalizers", unknown>>,
): StatusCause[] {
  const out: StatusCause[] = []
  const report = (field: string, value: string, error: string | undefined) => {
    if (error !== undefined) out.push(invalidValue(`metadata.${field}`, value, error))
  }
  for (const [key, value] of Object.entries(asStringMap(metadata.labels))) {
    report("labels", key, validateLabelKey(key))
    report("labels", value, validateLabelValue(value))
  }
  let bytes = 0
  for (const [key, value] of Object.entries(asStringMap(metadata.annotations))) {
    bytes += key.length + Buffer.byteLength(value)
    report("annotations", key, validateLabelKey(key.toLowerCase()))
  }
  if (bytes > MAX_ANNOTATION_BYTES) {
    const message = `Too long: may not be more than ${MAX_ANNOTATION_BYTES} bytes`
    out.push({ reason: "FieldValueTooLong", message, field: "metadata.annotations" })
  }
  for (const finalizer of asStringArray(metadata.finalizers))
    report("finalizers", finalizer, validateLabelKey(finalizer))
  return out
}
