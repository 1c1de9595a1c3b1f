import { serviceSchema } from "../../../kubernetes/schema/built-in.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { JsonObject } from "../../../kubernetes/schema/json.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import type { ServiceAllocator } from "./allocator.ts"
import * as columns from "./columns.ts"
import { eventRules, eventsGroupRules } from "./events.ts"
import type { TableColumn, ServedKind, KindRules } from "./kind.ts"
import * as rules from "./rules.ts"
import * as workloads from "./workload-columns.ts"
import * as schemas from "./schemas.ts"
import { createServiceRules } from "./service.ts"

const allVerbs = ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"]

interface Details {
  readonly short?: string
  readonly categories?: string
  readonly subresources?: string
  readonly verbs?: readonly string[]
  readonly schema?: OpenApiSchema
  readonly empty?: JsonObject
  readonly columns?: readonly TableColumn[]
  readonly rules?: KindRules
  readonly storageKey?: string
}

const splitWords = (text: string | undefined): string[] => text?.split(" ") ?? []

type Row = (kind: string, resource: string, details?: Details) => ServedKind

function defineGroup(group: string, version: string, isNamespaced: boolean): Row {
  return (kind, resource, details = {}) =>
    omitUndefined({
      group,
      version,
      kind,
      listKind: `${kind}List`,
      resource,
      singular: kind.toLowerCase(),
      isNamespaced,
      shortNames: splitWords(details.short),
      categories: splitWords(details.categories),
      verbs: details.verbs ?? allVerbs,
      subresources: splitWords(details.subresources),
      storageKey: details.storageKey ?? `${group}/${resource}`,
      isCustom: false,
      schema: details.schema,
      empty: details.empty ?? {},
      columns: details.columns ?? columns.defaultColumns,
      rules: details.rules ?? {},
    })
}

const emptyHalves = { spec: {}, status: {} }
const status: Details = { subresources: "status", rules: rules.workloadRules, empty: emptyHalves }
const create: Details = { verbs: ["create"] }
const extensions: Details = { categories: "api-extensions" }

/** Returns all built-in kinds, in the order in which API discovery lists them. */
export function createBuiltinKinds(allocator: ServiceAllocator): ServedKind[] {
  return [
    ...createCoreKinds(allocator),
    defineGroup("apiregistration.k8s.io", "v1", false)("APIService", "apiservices", { ...status, ...extensions }),
    ...createWorkloadKinds(),
    defineGroup("events.k8s.io", "v1", true)("Event", "events", {
      short: "ev",
      schema: schemas.eventsGroupEventSchema,
      rules: eventsGroupRules,
      columns: columns.eventColumns,
      storageKey: "/events",
    }),
    ...createReviewKinds(),
    ...createNetworkKinds(),
    ...createPolicyKinds(),
    ...createMiscKinds(),
  ]
}

function createCoreKinds(allocator: ServiceAllocator): ServedKind[] {
  const row = defineGroup("", "v1", true)
  const cluster = defineGroup("", "v1", false)
  return [
    row("Binding", "bindings", create),
    cluster("ComponentStatus", "componentstatuses", { short: "cs", verbs: ["get", "list"] }),
    row("ConfigMap", "configmaps", {
      short: "cm",
      schema: schemas.configMapSchema,
      rules: rules.configMapRules,
      columns: columns.configMapColumns,
    }),
    {
      ...row("Endpoints", "endpoints", {
        short: "ep",
        columns: columns.endpointsColumns,
        rules: { canCreateOnUpdate: true },
      }),
      deprecationWarning: "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice",
    },
    row("Event", "events", {
      short: "ev",
      schema: schemas.coreEventSchema,
      rules: eventRules,
      columns: columns.eventColumns,
    }),
    row("LimitRange", "limitranges", { short: "limits" }),
    cluster("Namespace", "namespaces", {
      short: "ns",
      subresources: "finalize status",
      verbs: allVerbs.filter((verb) => verb !== "deletecollection"),
      schema: schemas.namespaceSchema,
      rules: rules.namespaceRules,
      columns: columns.namespaceColumns,
      empty: emptyHalves,
    }),
    cluster("Node", "nodes", {
      short: "no",
      subresources: "proxy status",
      schema: schemas.nodeSchema,
      rules: rules.nodeRules,
      columns: columns.nodeColumns,
      empty: { spec: {}, status: rules.emptyNodeStatus },
    }),
    row("PersistentVolumeClaim", "persistentvolumeclaims", { ...status, short: "pvc" }),
    cluster("PersistentVolume", "persistentvolumes", { ...status, short: "pv" }),
    row("Pod", "pods", {
      short: "po",
      categories: "all",
      subresources: "attach binding ephemeralcontainers eviction exec log portforward proxy resize status",
      rules: rules.podRules,
      columns: columns.podColumns,
      empty: emptyHalves,
    }),
    row("PodTemplate", "podtemplates"),
    row("ReplicationController", "replicationcontrollers", {
      ...status,
      short: "rc",
      categories: "all",
      subresources: "scale status",
      columns: workloads.replicaSetColumns,
    }),
    row("ResourceQuota", "resourcequotas", { ...status, short: "quota" }),
    row("Secret", "secrets", {
      schema: schemas.secretSchema,
      rules: rules.secretRules,
      columns: columns.secretColumns,
    }),
    row("ServiceAccount", "serviceaccounts", {
      short: "sa",
      subresources: "token",
      schema: schemas.serviceAccountSchema,
      rules: rules.serviceAccountRules,
      columns: columns.serviceAccountColumns,
    }),
    row("Service", "services", {
      short: "svc",
      categories: "all",
      subresources: "proxy status",
      schema: serviceSchema,
      rules: createServiceRules(allocator),
      columns: columns.serviceColumns,
      empty: { spec: {}, status: { loadBalancer: {} } },
    }),
  ]
}

function createWorkloadKinds(): ServedKind[] {
  const apps = defineGroup("apps", "v1", true)
  const all: Details = { ...status, categories: "all" }
  const scaled: Details = { ...all, subresources: "scale status" }
  const autoscaler: Details = { ...all, short: "hpa", columns: workloads.autoscalerColumns }
  const batch = defineGroup("batch", "v1", true)
  return [
    apps("ControllerRevision", "controllerrevisions"),
    apps("DaemonSet", "daemonsets", { ...all, short: "ds", columns: workloads.daemonSetColumns }),
    apps("Deployment", "deployments", { ...scaled, short: "deploy", columns: workloads.deploymentColumns }),
    apps("ReplicaSet", "replicasets", { ...scaled, short: "rs", columns: workloads.replicaSetColumns }),
    apps("StatefulSet", "statefulsets", { ...scaled, short: "sts", columns: workloads.statefulSetColumns }),
    defineGroup("autoscaling", "v2", true)("HorizontalPodAutoscaler", "horizontalpodautoscalers", autoscaler),
    defineGroup("autoscaling", "v1", true)("HorizontalPodAutoscaler", "horizontalpodautoscalers", autoscaler),
    batch("CronJob", "cronjobs", { ...all, short: "cj", columns: workloads.cronJobColumns }),
    batch("Job", "jobs", { ...all, columns: workloads.jobColumns }),
  ]
}

function createReviewKinds(): ServedKind[] {
  const authentication = defineGroup("authentication.k8s.io", "v1", false)
  const authorization = defineGroup("authorization.k8s.io", "v1", false)
  return [
    authentication("SelfSubjectReview", "selfsubjectreviews", create),
    authentication("TokenReview", "tokenreviews", create),
    defineGroup("authorization.k8s.io", "v1", true)("LocalSubjectAccessReview", "localsubjectaccessreviews", create),
    authorization("SelfSubjectAccessReview", "selfsubjectaccessreviews", create),
    authorization("SelfSubjectRulesReview", "selfsubjectrulesreviews", create),
    authorization("SubjectAccessReview", "subjectaccessreviews", create),
  ]
}

function createNetworkKinds(): ServedKind[] {
  const row = defineGroup("networking.k8s.io", "v1", true)
  const cluster = defineGroup("networking.k8s.io", "v1", false)
  return [
    cluster("IngressClass", "ingressclasses"),
    row("Ingress", "ingresses", { ...status, short: "ing" }),
    cluster("IPAddress", "ipaddresses", { short: "ip" }),
    row("NetworkPolicy", "networkpolicies", { short: "netpol" }),
    cluster("ServiceCIDR", "servicecidrs", status),
    defineGroup("coordination.k8s.io", "v1", true)("Lease", "leases", {
      schema: schemas.leaseSchema,
      rules: rules.leaseRules,
      columns: columns.leaseColumns,
      empty: { spec: {} },
    }),
    defineGroup("discovery.k8s.io", "v1", true)("EndpointSlice", "endpointslices", {
      schema: schemas.endpointSliceSchema,
      rules: rules.endpointSliceRules,
      columns: columns.endpointSliceColumns,
    }),
  ]
}

function createPolicyKinds(): ServedKind[] {
  const rbac = defineGroup("rbac.authorization.k8s.io", "v1", true)
  const rbacCluster = defineGroup("rbac.authorization.k8s.io", "v1", false)
  const named: Details = { rules: { names: "path" } }
  const admission = defineGroup("admissionregistration.k8s.io", "v1", false)
  return [
    defineGroup("policy", "v1", true)("PodDisruptionBudget", "poddisruptionbudgets", { ...status, short: "pdb" }),
    rbacCluster("ClusterRoleBinding", "clusterrolebindings", named),
    rbacCluster("ClusterRole", "clusterroles", named),
    rbac("RoleBinding", "rolebindings", named),
    rbac("Role", "roles", named),
    admission("MutatingAdmissionPolicy", "mutatingadmissionpolicies", extensions),
    admission("MutatingAdmissionPolicyBinding", "mutatingadmissionpolicybindings", extensions),
    admission("MutatingWebhookConfiguration", "mutatingwebhookconfigurations", extensions),
    admission("ValidatingAdmissionPolicy", "validatingadmissionpolicies", { ...status, ...extensions }),
    admission("ValidatingAdmissionPolicyBinding", "validatingadmissionpolicybindings", extensions),
    admission("ValidatingWebhookConfiguration", "validatingwebhookconfigurations", extensions),
    defineGroup("apiextensions.k8s.io", "v1", false)("CustomResourceDefinition", "customresourcedefinitions", {
      ...status,
      ...extensions,
      short: "crd crds",
      rules: rules.crdRules,
      columns: columns.crdTableColumns,
    }),
    defineGroup("certificates.k8s.io", "v1", false)("CertificateSigningRequest", "certificatesigningrequests", {
      ...status,
      subresources: "approval status",
      short: "csr",
    }),
  ]
}

function createMiscKinds(): ServedKind[] {
  const storage = defineGroup("storage.k8s.io", "v1", false)
  const flow = defineGroup("flowcontrol.apiserver.k8s.io", "v1", false)
  const resource = defineGroup("resource.k8s.io", "v1", true)
  const clusterResource = defineGroup("resource.k8s.io", "v1", false)
  return [
    storage("CSIDriver", "csidrivers"),
    storage("CSINode", "csinodes"),
    defineGroup("storage.k8s.io", "v1", true)("CSIStorageCapacity", "csistoragecapacities"),
    storage("StorageClass", "storageclasses", { short: "sc" }),
    storage("VolumeAttachment", "volumeattachments", status),
    storage("VolumeAttributesClass", "volumeattributesclasses", { short: "vac" }),
    defineGroup("scheduling.k8s.io", "v1", false)("PriorityClass", "priorityclasses", { short: "pc" }),
    defineGroup("node.k8s.io", "v1", false)("RuntimeClass", "runtimeclasses"),
    clusterResource("DeviceClass", "deviceclasses"),
    resource("ResourceClaim", "resourceclaims", status),
    resource("ResourceClaimTemplate", "resourceclaimtemplates"),
    clusterResource("ResourceSlice", "resourceslices"),
    flow("FlowSchema", "flowschemas", status),
    flow("PriorityLevelConfiguration", "prioritylevelconfigurations", status),
  ]
}
