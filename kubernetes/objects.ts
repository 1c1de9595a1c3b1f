import type * as k8s from "@kubernetes/client-node"
import { asObjectArray, type JsonObject } from "../common/json.ts"

/** A type of the client library as it is in JSON, where a time is text. The library's `any` becomes `unknown`. */
type Wire<T> = unknown extends T
  ? unknown
  : T extends Date
    ? string
    : T extends readonly (infer Item)[]
      ? readonly Wire<Item>[]
      : string extends keyof T
        ? Readonly<T>
        : WireFields<T>

/**
 * Any field may be absent or null, even a required one: Go writes null for an unset list or time, and a patch has only what
 * changes. The library puts `_` before reserved words, such as `continue`.
 */
type WireFields<T> = {
  readonly [Key in keyof T as Key extends `_${infer Word}` ? Word : Key]?: Wire<T[Key]> | null | undefined
}

interface BuiltInKinds {
  ClusterRole: k8s.V1ClusterRole
  ClusterRoleBinding: k8s.V1ClusterRoleBinding
  ConfigMap: k8s.V1ConfigMap
  CustomResourceDefinition: k8s.V1CustomResourceDefinition
  DaemonSet: k8s.V1DaemonSet
  Deployment: k8s.V1Deployment
  EndpointSlice: k8s.V1EndpointSlice
  Event: k8s.CoreV1Event
  Lease: k8s.V1Lease
  Node: k8s.V1Node
  Pod: k8s.V1Pod
  Secret: k8s.V1Secret
  SelfSubjectAccessReview: k8s.V1SelfSubjectAccessReview
  Service: k8s.V1Service
  SubjectAccessReview: k8s.V1SubjectAccessReview
  TokenRequest: k8s.AuthenticationV1TokenRequest
  TokenReview: k8s.V1TokenReview
  ValidatingWebhookConfiguration: k8s.V1ValidatingWebhookConfiguration
}

/** An object of any kind. A custom resource has no better type, because the installed CRD may differ from Troupe's. */
export type ApiObject = Wire<k8s.KubernetesObject & { spec: unknown; status: unknown }>
export type ObjectOf<Kind extends string> = Kind extends keyof BuiltInKinds ? Wire<BuiltInKinds[Kind]> : ApiObject

export type EndpointSlice = ObjectOf<"EndpointSlice">
export type Lease = ObjectOf<"Lease">
export type Pod = ObjectOf<"Pod">
export type Secret = ObjectOf<"Secret">
export type Service = ObjectOf<"Service">
/** A DaemonSet or a Deployment. The fields of the other kind are absent. */
export type Workload = Wire<k8s.V1DaemonSet & k8s.V1Deployment>

export type Condition = Wire<k8s.V1Condition>
export type Container = Wire<k8s.V1Container>
export type ContainerStatus = Wire<k8s.V1ContainerStatus>
export type LeaseSpec = Wire<k8s.V1LeaseSpec>
export type ListMeta = Wire<k8s.V1ListMeta>
export type ObjectMeta = Wire<k8s.V1ObjectMeta>
export type OwnerReference = Wire<k8s.V1OwnerReference>
export type PolicyRule = Wire<k8s.V1PolicyRule>
export type ServiceIngress = Wire<k8s.V1LoadBalancerIngress>

/** Returns the objects of one kind, in their original order. */
export type KindLister = <Kind extends string>(kind: Kind) => readonly ObjectOf<Kind>[]

/** Gives mixed objects the types of their kinds. It validates nothing, so a value from a file may have another type. */
export function indexByKind(objects: Iterable<JsonObject>): KindLister {
  const kinds = Map.groupBy(objects, ({ kind }) => kind)
  return <Kind extends string>(kind: Kind) => (kinds.get(kind) ?? []) as ObjectOf<Kind>[]
}

/** Returns the Pod template of a workload. A Pod is its own template, and other kinds have an empty one. */
export const getPodTemplate = (object: ApiObject): Pod =>
  object.kind === "Pod" ? (object as Pod) : ((object as Workload).spec?.template ?? {})

/** Returns the containers of a Pod or a workload, without its init containers. */
export const listContainers = (object: ApiObject) => asObjectArray(getPodTemplate(object).spec?.containers)

/** Returns the condition of this type from an object's status. */
export const findCondition = (object: Wire<{ status: { conditions: k8s.V1Condition[] } }>, wanted: string) =>
  asObjectArray(object.status?.conditions).find(({ type }) => type === wanted)
