import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import {
  boolean,
  conditions,
  integer,
  keyed,
  kubernetesObjectSchema,
  list,
  optional,
  struct,
  text,
  texts,
  whole,
} from "../../../kubernetes/schema/built-in.ts"

// The schemas of the built-in kinds that only this server needs.

const open: OpenApiSchema = { type: "object", "x-kubernetes-preserve-unknown-fields": true }

const reference = whole(
  struct({
    kind: text,
    namespace: text,
    name: text,
    uid: text,
    apiVersion: text,
    resourceVersion: text,
    fieldPath: text,
  }),
)
export const namespaceSchema = kubernetesObjectSchema({
  spec: struct({ finalizers: list(text) }),
  status: struct({ phase: text, conditions }),
})

export const configMapSchema = kubernetesObjectSchema({
  data: texts,
  binaryData: texts,
  immutable: optional(boolean),
})

export const secretSchema = kubernetesObjectSchema({
  data: texts,
  stringData: texts,
  type: text,
  immutable: optional(boolean),
})

export const serviceAccountSchema = kubernetesObjectSchema({
  secrets: keyed(["name"], reference),
  imagePullSecrets: keyed(["name"], struct({ name: text })),
  automountServiceAccountToken: optional(boolean),
})

const endpoint = struct({
  addresses: list(text),
  conditions: struct({ ready: optional(boolean), serving: optional(boolean), terminating: optional(boolean) }),
  hostname: optional(text),
  targetRef: optional(reference),
  deprecatedTopology: texts,
  nodeName: optional(text),
  zone: optional(text),
  hints: optional(struct({ forZones: list(struct({ name: text })), forNodes: list(struct({ name: text })) })),
})

export const endpointSliceSchema = kubernetesObjectSchema({
  addressType: text,
  endpoints: list(endpoint),
  ports: list(
    struct({ name: optional(text), protocol: optional(text), port: optional(integer), appProtocol: optional(text) }),
  ),
})

export const leaseSchema = kubernetesObjectSchema({
  spec: struct({
    holderIdentity: optional(text),
    leaseDurationSeconds: optional(integer),
    acquireTime: optional(text),
    renewTime: optional(text),
    leaseTransitions: optional(integer),
    strategy: optional(text),
    preferredHolder: optional(text),
  }),
})

const source = struct({ component: text, host: text })

export const coreEventSchema = kubernetesObjectSchema({
  involvedObject: reference,
  reason: text,
  message: text,
  source,
  firstTimestamp: optional(text),
  lastTimestamp: optional(text),
  count: integer,
  type: text,
  eventTime: optional(text),
  series: optional(struct({ count: integer, lastObservedTime: optional(text) })),
  action: text,
  related: optional(reference),
  reportingComponent: text,
  reportingInstance: text,
})

export const eventsGroupEventSchema = kubernetesObjectSchema({
  regarding: reference,
  reason: text,
  note: text,
  deprecatedSource: source,
  deprecatedFirstTimestamp: optional(text),
  deprecatedLastTimestamp: optional(text),
  deprecatedCount: integer,
  type: text,
  eventTime: optional(text),
  series: optional(struct({ count: integer, lastObservedTime: optional(text) })),
  action: text,
  related: optional(reference),
  reportingController: text,
  reportingInstance: text,
})

const taint = struct({ key: text, value: text, effect: text, timeAdded: optional(text) })

export const nodeSchema = kubernetesObjectSchema({
  spec: struct({
    podCIDR: text,
    podCIDRs: { ...list(text), "x-kubernetes-list-type": "set", "x-kubernetes-patch-strategy": "merge" },
    externalID: text,
    providerID: text,
    unschedulable: boolean,
    taints: { ...list(taint), "x-kubernetes-patch-merge-key": "key", "x-kubernetes-patch-strategy": "merge" },
    configSource: optional(open),
  }),
  status: { ...open, properties: { conditions, addresses: keyed(["type"], struct({ type: text, address: text })) } },
})
