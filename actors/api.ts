import type {
  ClusterApi,
  ReceivedServiceReport,
  ParsedSilentNodeReport,
  WatchSelection,
} from "../config/cluster-api.ts"
import type {
  ConfigResources,
  ServiceEndpoints,
  ParsedNode,
  ParsedService,
  ServiceKey,
  ParsedSpeakerPod,
} from "../config/objects.ts"
import type { Actor } from "../supervision/actor.ts"
import type { ActorRef } from "../supervision/reference.ts"

/**
 * A message from the Kubernetes watch to its subscriber. It carries full state, not a diff. After every start, the watch sends
 * all objects and then `synced`. The subscriber must then drop any cached object that `synced` does not list.
 */
export type ApiMessage =
  | { readonly kind: "service"; readonly key: ServiceKey; readonly service: ParsedService | undefined }
  | { readonly kind: "endpoints"; readonly key: ServiceKey; readonly endpoints: ServiceEndpoints }
  | { readonly kind: "node"; readonly name: string; readonly node: ParsedNode | undefined }
  | { readonly kind: "configuration"; readonly resources: ConfigResources }
  | { readonly kind: "speaker-pods"; readonly pods: readonly ParsedSpeakerPod[] }
  | { readonly kind: "service-reports"; readonly reports: readonly ReceivedServiceReport[] }
  | { readonly kind: "silent-nodes"; readonly reports: readonly ParsedSilentNodeReport[] }
  | {
      readonly kind: "synced"
      readonly services: ReadonlySet<ServiceKey>
      /** The Services that have endpoints. */
      readonly endpoints: ReadonlySet<ServiceKey>
      readonly nodes: ReadonlySet<string>
    }
  | { readonly kind: "connection"; readonly connected: boolean; readonly reason: string }

/** The resources to watch, and the actor that receives them. */
export interface ApiConfig {
  readonly api: Pick<ClusterApi, "watch">
  readonly watched: WatchSelection
  readonly subscriber: ActorRef<ApiMessage>
  /** If set, a restore of etcd ends the watch, and this actor is told. Otherwise the subscriber gets the differences. */
  readonly supervisor?: ActorRef<{ readonly kind: "restored" }>
}

interface ApiState {
  readonly stop: () => void
}

/** Watches Kubernetes resources and forwards the events to a subscriber. After each restart, it sends all objects again. */
export const apiActor: Actor<ApiConfig, ApiState, never> = {
  kind: "api",
  start({ api, watched, subscriber, supervisor }, context) {
    const services = new Set<ServiceKey>()
    const backed = new Set<ServiceKey>()
    const nodes = new Set<string>()
    const track = <K>(set: Set<K>, key: K, exists: boolean) => (exists ? set.add(key) : set.delete(key))
    const send = (message: ApiMessage) => context.send(subscriber, message)

    const watch = api.watch(watched, {
      service(key, service) {
        track(services, key, service !== undefined)
        send({ kind: "service", key, service })
      },
      endpoints(key, endpoints) {
        track(backed, key, endpoints.endpoints.length > 0)
        send({ kind: "endpoints", key, endpoints })
      },
      node(name, node) {
        track(nodes, name, node !== undefined)
        send({ kind: "node", name, node })
      },
      configuration: (resources) => send({ kind: "configuration", resources }),
      speakerPods: (pods) => send({ kind: "speaker-pods", pods }),
      serviceReports: (reports) => send({ kind: "service-reports", reports }),
      silentNodes: (reports) => send({ kind: "silent-nodes", reports }),
      synced: () =>
        send({ kind: "synced", services: new Set(services), endpoints: new Set(backed), nodes: new Set(nodes) }),
      connection: (connected, reason) => send({ kind: "connection", connected, reason }),
      restored() {
        if (supervisor === undefined) return
        watch.stop()
        context.send(supervisor, { kind: "restored" })
      },
    })
    return watch
  },
  receive: (state) => state,
  stop: (state) => state.stop(),
}
