import { asString } from "../../../common/json.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { ForbiddenError } from "../../../common/user-error.ts"
import type { ServiceEvent, TeamInput } from "../../../diagnosis/team.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import {
  type Collection,
  defineCollection,
  eventCollection,
} from "../../../kubernetes/client/connection/collections.ts"
import { getNamespace } from "../../../kubernetes/client/connection/metadata.ts"
import { parseEndpointSlice } from "../../../kubernetes/client/watch/parse/endpoints.ts"
import { parseService } from "../../../kubernetes/client/watch/parse/service.ts"
import type { ObjectOf, Service } from "../../../kubernetes/objects.ts"
import { fetchServices, type ServiceScope } from "../connect/select-services.ts"
import { listBackedPorts } from "../diagnose/diagnosis-index.ts"
import { describeListFailure, listCollection } from "../manifests/cluster.ts"

/** What a user sees of some Services without any right outside their namespaces. */
export interface TeamView {
  readonly inputs: readonly Omit<TeamInput, "connections">[]
  /** The Events about Services of these names, also about deleted ones. Oldest first. */
  readonly events: readonly ServiceEvent[]
  /** One message for each list that has failed. */
  readonly unread: readonly string[]
}

/** Like `fetchServices`. Without -n and -A, a user who may not search all namespaces searches the context's. */
export const fetchOwnServices = (cluster: ApiClient, name: string | undefined, scope: ServiceScope) =>
  fetchServices(cluster, name, scope).catch((thrown: unknown) => {
    if (!(thrown instanceof ForbiddenError) || scope.allNamespaces || scope.namespace !== undefined) throw thrown
    if (name?.includes("/")) throw thrown
    return fetchServices(cluster, name, { ...scope, namespace: cluster.namespace ?? "default" })
  })

export async function readTeamView(cluster: ApiClient, services: readonly Service[]): Promise<TeamView> {
  const unread: string[] = []
  async function list<Kind extends string>(collection: Collection<Kind>) {
    const listed = await listCollection(cluster, collection)
    if ("objects" in listed) return listed.objects
    unread.push(describeListFailure(listed))
    return undefined
  }

  const inputs: TeamView["inputs"][number][] = []
  const events: ServiceEvent[] = []
  for (const [namespace, own] of Map.groupBy(services, getNamespace)) {
    const slices = await list(defineCollection("discovery.k8s.io/v1", "endpointslices", "EndpointSlice", namespace))
    const listed = await list({ ...eventCollection(namespace), fieldSelector: "involvedObject.kind=Service" })
    const slicesByKey = Map.groupBy(slices ?? [], (slice) => parseEndpointSlice(slice)?.service)
    const parsed = (listed ?? []).map((event) => parseEvent(event, namespace)).sort(compareByTime)
    const eventsByKey = Map.groupBy(parsed, ({ service }) => service)

    for (const object of own) {
      const service = parseService(object)
      const ownSlices = slicesByKey.get(service.key) ?? []
      const ownEvents = eventsByKey.get(service.key) ?? []
      for (const event of ownEvents) events.push(event)
      inputs.push(
        omitUndefined({
          service,
          endpoints: slices && ownSlices.flatMap((slice) => parseEndpointSlice(slice)?.endpoints ?? []),
          backedPorts: listBackedPorts(object.spec ?? {}, ownSlices),
          events: ownEvents.filter(({ uid }) => uid === service.uid || uid === ""),
        }),
      )
    }
  }
  return { inputs, events: events.sort(compareByTime), unread }
}

const compareByTime = (a: ServiceEvent, b: ServiceEvent): number => a.atMs - b.atMs

function parseEvent(event: ObjectOf<"Event">, namespace: string): ServiceEvent {
  const { involvedObject, lastTimestamp, eventTime, metadata, type, reason, message } = event
  return {
    atMs: Date.parse(asString(lastTimestamp ?? eventTime ?? metadata?.creationTimestamp)) || 0,
    service: `${namespace}/${asString(involvedObject?.name)}`,
    uid: asString(involvedObject?.uid),
    type: asString(type),
    reason: asString(reason),
    message: asString(message),
  }
}
