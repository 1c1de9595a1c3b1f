import { objectMetaSchema } from "./metadata.ts"
import type { OpenApiSchema } from "./openapi.ts"

// The Service's schema, and parts for other built-in kinds. They serve validation, merging and `managedFields`. As in kube-apiserver,
// zero values such as 0 and "" are dropped, except from `nullable` fields (pointers in Go).

export const text: OpenApiSchema = { type: "string" }
export const integer: OpenApiSchema = { type: "integer" }
export const boolean: OpenApiSchema = { type: "boolean" }
export const optional = (schema: OpenApiSchema): OpenApiSchema => ({ ...schema, nullable: true })
export const struct = (properties: Record<string, OpenApiSchema>): OpenApiSchema => ({ type: "object", properties })
export const texts: OpenApiSchema = { type: "object", additionalProperties: text }
export const list = (items: OpenApiSchema): OpenApiSchema => ({ type: "array", items })
export const keyed = (keys: readonly string[], items: OpenApiSchema): OpenApiSchema => ({
  ...list(items),
  "x-kubernetes-list-type": "map",
  "x-kubernetes-list-map-keys": keys,
  "x-kubernetes-patch-merge-key": keys[0],
  "x-kubernetes-patch-strategy": "merge",
})
export const whole = (schema: OpenApiSchema): OpenApiSchema => ({ ...schema, "x-kubernetes-map-type": "atomic" })
export const kubernetesObjectSchema = (properties: Record<string, OpenApiSchema>): OpenApiSchema =>
  struct({ apiVersion: text, kind: text, metadata: objectMetaSchema, ...properties })

export const conditions = keyed(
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
