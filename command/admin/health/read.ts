import { randomUUID } from "node:crypto"
import { compareText } from "../../../common/collections.ts"
import { shell } from "../../../common/plain-text.ts"
import { writeRefusedReason } from "../../../config/cluster-api.ts"
import type { Advice } from "../../../diagnosis/advice.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import {
  type Collection,
  defineCollection,
  podCollection,
  metallbCollection,
  eventCollection,
} from "../../../kubernetes/client/connection/collections.ts"
import { type JsonObject, asString } from "../../../common/json.ts"
import { listCollection } from "../manifests/cluster.ts"
import { findMetallb } from "../metallb/installation.ts"
import type { ApiObject, ObjectOf, Service } from "../../../kubernetes/objects.ts"
import { requestObject } from "../../../kubernetes/client/connection/requests.ts"

/** Reads the controller's Events about refused writes. A list of Events is costly, so only if a Service has no address. */
export async function readRefusedWrites(
  cluster: Pick<ApiClient, "request">,
  objects: Iterable<JsonObject>,
): Promise<{ readonly events: readonly JsonObject[]; readonly findings: readonly HealthFinding[] }> {
  const isPending = (object: Service) =>
    object.kind === "Service" && object.spec?.type === "LoadBalancer" && !object.status?.loadBalancer?.ingress?.length
  const [first, ...others] = new Set(
    [...objects].filter(isPending).map(({ metadata }: Service) => asString(metadata?.namespace)),
  )
  if (first === undefined) return { events: [], findings: [] }
  const events = defineCollection("v1", "events", "Event", others.length === 0 ? first : undefined)
  const listed = await listCollection(cluster, { ...events, fieldSelector: `reason=${writeRefusedReason}` })
  if ("objects" in listed) return { events: listed.objects, findings: [] }
  const result = listed.isForbidden ? "forbidden" : "unknown"
  const message = `the Events that tell of a refused status write could not be listed: ${listed.failure}`
  return { events: [], findings: [{ kind: "unchecked", result, message }] }
}

/**
 * Returns the message of the newest of those Events, by `namespace/UID` of its Service. The namespace is the Event's own,
 * because a tenant can write any UID into an Event.
 */
export const findRefusedWrites = (events: readonly ObjectOf<"Event">[]): ReadonlyMap<string, string> =>
  new Map(
    events
      .filter(({ reason }) => reason === writeRefusedReason)
      .toSorted((a, b) => compareText(asString(a.lastTimestamp), asString(b.lastTimestamp)))
      .map(({ metadata, involvedObject, message }) => [
        `${asString(metadata?.namespace)}/${asString(involvedObject?.uid)}`,
        asString(message),
      ]),
  )

/** Reads the objects that explain missing Pods. What the user may not list is left out. */
export const readWorkloads = (cluster: ApiClient, namespace: string): Promise<readonly JsonObject[]> =>
  listAllowed(cluster, [
    defineCollection("apps/v1", "daemonsets", "DaemonSet", namespace),
    defineCollection("apps/v1", "deployments", "Deployment", namespace),
    { ...eventCollection(namespace), fieldSelector: "type=Warning" },
  ])

export async function listAllowed(cluster: Pick<ApiClient, "request">, collections: readonly Collection[]) {
  const lists = await Promise.all(collections.map((collection) => listCollection(cluster, collection)))
  return lists.flatMap((listed) => ("objects" in listed ? listed.objects : []))
}

/**
 * Tests the path from the API server to the webhook, with the dry run of an empty Community. It changes nothing. Beside MetalLB
 * it tests nothing, because there the commands only read.
 */
export async function checkWebhook(
  cluster: Pick<ApiClient, "request">,
  namespace: string,
): Promise<readonly HealthFinding[]> {
  const daemons = [podCollection(namespace), defineCollection("apps/v1", "daemonsets", "DaemonSet", namespace)]
  if (findMetallb(await listAllowed(cluster, daemons), namespace) !== undefined) return []

  const communities = metallbCollection(namespace, "communities", "Community")
  const { apiVersion, kind } = communities
  const body: ApiObject = { apiVersion, kind, metadata: { name: `dry-run-${randomUUID()}`, namespace }, spec: {} }
  const answer = await requestObject(cluster, communities, { verb: "create", query: { dryRun: "All" }, body })
  if (answer.ok) return []

  const { message } = answer.error
  // The API server gives these outcomes no reason of their own, so only its text tells them apart.
  if (/admission webhook .* denied the request/.test(message)) return []
  if (message.includes("failed calling webhook"))
    return [
      {
        kind: "webhook-unreachable",
        result: "failed",
        message: `the API server cannot call the webhook, so no pool, advertisement or peer can be changed (${message.slice(message.lastIndexOf('": ') + 3)})`,
        fix: [
          ...suggestWebhookFix(message, namespace),
          {
            text: "To change resources without validation meanwhile, set the chart's value crds.validationFailurePolicy=Ignore",
          },
        ],
      },
    ]

  if (answer.error.kind === "refused" && answer.error.status === 403) {
    const unchecked = "the webhook, because its dry run needs the permission to create communities"
    return [{ kind: "unchecked", result: "forbidden", message: unchecked }]
  }
  return [{ kind: "unchecked", result: "unknown", message: `the dry run that tests the webhook failed (${message})` }]
}

function suggestWebhookFix(error: string, namespace: string): readonly Advice[] {
  if (error.includes("x509:"))
    return [
      {
        text: "The API server rejects the webhook's certificate. Check the nodes' clocks, and that no other tool overwrites the caBundle of the ValidatingWebhookConfiguration",
      },
    ]
  if (/no endpoints available|service "[^"]*" not found/.test(error))
    return [
      { text: "Check that the webhook's Service exists and selects a ready controller Pod" },
      { run: shell`kubectl -n ${namespace} get services,endpointslices` },
    ]
  return [
    {
      text: "Let the API server reach the controller Pods on TCP port 9443: check firewalls, NetworkPolicies and the Pod network",
    },
    { text: "If the API server uses a proxy, add .svc and the Service and Pod networks to its NO_PROXY" },
  ]
}
