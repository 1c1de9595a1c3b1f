import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import { objectMetaSchema } from "../schema/shape.ts"

// This file has the schemas of built-in kinds, which are used for validation, merging and `managedFields`. As in kube-apiserver,
// zero values such as 0 and "" are dropped, except from `nullable` fields (pointers in Go).

const text: OpenApiSchema = { type: "string" }
const integer: OpenApiSchema = { type: "integer" }
const boolean: OpenApiSchema = { type: "boolean" }
const optional = (schema: OpenApiSchema): OpenApiSchema => ({ ...schema, nullable: true })
const struct = (properties: Record<string, OpenApiSchema>): OpenApiSchema => ({ type: "object", properties })
const texts: OpenApiSchema = { type: "object", additionalProperties: text }
const list = (items: OpenApiSchema): OpenApiSchema => ({ type: "array", items })
const keyed = (keys: readonly string[], items: OpenApiSchema): OpenApiSchema => ({
  ...list(items),
  "x-kubernetes-list-type": "map",
  "x-kubernetes-list-map-keys": keys,
  "x-kubernetes-patch-merge-key": keys[0],
  "x-kubernetes-patch-strategy": "merge",
})
const whole = (schema: OpenApiSchema): OpenApiSchema => ({ ...schema, "x-kubernetes-map-type": "atomic" })
const open: OpenApiSchema = { type: "object", "x-kubernetes-preserve-unknown-fields": true }
const kubernetesObjectSchema = (properties: Record<string, OpenApiSchema>): OpenApiSchema =>
  struct({ apiVersion: text, kind: text, metadata: objectMetaSchema, ...properties })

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
const conditions = keyed(
  ["type"],
  struct({
    type: text,
    status: text,
    observedGeneration: integer,
    lastTransitionTime: optional(text),
    lastHeartbeatTime: optional(text),
    lastProbeTime: optional(text),
    reason: text,
    message: text,
  }),
)

const servicePort = struct({
  name: text,
  protocol: { ...text, default: "TCP" },
  appProtocol: optional(text),
  port: integer,
  targetPort: { "x-kubernetes-int-or-string": true },
  nodePort: integer,
})

const loadBalancerIngress = struct({
  ip: text,
  hostname: text,
  ipMode: optional(text),
  ports: list(struct({ port: integer, protocol: text, error: optional(text) })),
})

export const serviceSchema = kubernetesObjectSchema({
  spec: struct({
    ports: keyed(["port", "protocol"], servicePort),
    selector: whole(texts),
    clusterIP: text,
    clusterIPs: list(text),
    type: text,
    externalIPs: list(text),
    sessionAffinity: text,
    loadBalancerIP: text,
    loadBalancerSourceRanges: list(text),
    externalName: text,
    externalTrafficPolicy: text,
    healthCheckNodePort: integer,
    publishNotReadyAddresses: boolean,
    sessionAffinityConfig: optional(struct({ clientIP: optional(struct({ timeoutSeconds: optional(integer) })) })),
    ipFamilies: list(text),
    ipFamilyPolicy: optional(text),
    allocateLoadBalancerNodePorts: optional(boolean),
    loadBalancerClass: optional(text),
    internalTrafficPolicy: optional(text),
    trafficDistribution: optional(text),
  }),
  status: struct({ loadBalancer: struct({ ingress: list(loadBalancerIngress) }), conditions }),
})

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
