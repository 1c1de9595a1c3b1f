import type { Log } from "../../../common/log.ts"
import type { ClusterHandlers, WatchSelection } from "../../../config/cluster-api.ts"
import type { ApiClient } from "../connection/api-client.ts"
import {
  serviceReportCollection,
  type Collection,
  configStateCollection,
  endpointSliceCollection,
  namespaceCollection,
  nodeCollection,
  podCollection,
  secretCollection,
  serviceCollection,
  silentNodeCollection,
} from "../connection/collections.ts"
import { type Informer, type InformerOptions, startInformer } from "./informer.ts"
import { getCacheKey } from "./object-cache.ts"
import { parseGateways, parseNamespace, parseNode, parseSpeakerPod } from "./parse/cluster.ts"
import {
  configurationCollections,
  collectResources,
  createResourceParser,
  type ResourceInformers,
} from "./parse/configuration.ts"
import { type ParsedEndpointSlice, parseEndpointSlice } from "./parse/endpoints.ts"
import { createSecretParser } from "./parse/secret.ts"
import { type FencedService, parseService } from "./parse/service.ts"
import { watchBgpExtras } from "./extras.ts"
import { parseServiceReport, parseSilentNodeReport } from "./parse/reports.ts"
import type { Time } from "../connection/time.ts"
import { createEndpointsFeed, createObjectFeed, type ClusterChangeFeed, createDebouncedFeed } from "./change-feeds.ts"
import { subscribeToFeeds } from "./watch.ts"
import { trackOwnAnnotations } from "./own-annotations.ts"
import type { ApiObject, Service } from "../../objects.ts"
import type { Ip } from "../../../protocols/ip.ts"

export interface SharedWatchOptions {
  readonly cluster: ApiClient
  /** The namespace in which Troupe is installed. */
  readonly namespace: string
  /** True for a speaker, which caches only LoadBalancer Services and their endpoints. */
  readonly isSpeaker: boolean
  /** A speaker's own Node. */
  readonly nodeName?: string | undefined
  /** See `ConfigResources.ownApiAddress`. */
  readonly ownApiAddress?: Ip | undefined
  /** Receives the text of the ConfigMap `bgpextras`, which holds raw FRR configuration. */
  readonly readExtras: ((text: string) => void) | undefined
  /**
   * Called when a Service changes.
   * `object` is undefined if the Service is deleted, if etcd was restored, or if this process does not write its status.
   */
  readonly onServiceChange: (key: string, object: Service | undefined) => void
  /** Receives each listed or watched IPAddressPool with its status, so that a wrong status can be corrected. */
  readonly onPool: (pool: ApiObject) => void
  readonly log: Log
  readonly time: Time
}

interface CachedService extends FencedService {
  /** The complete Service object, kept for status updates. If undefined, the Service is fetched before an update. */
  readonly object: Service | undefined
}

/**
 * Watches and caches Kubernetes objects, and delivers their changes to subscribers through change feeds. Each watch
 * starts on first use, is shared by all subscribers, and runs until `stop`.
 */
export class SharedClusterWatches {
  readonly #options: SharedWatchOptions
  readonly #informers: Informer<unknown>[] = []
  readonly #changeFeeds = new Map<string, ClusterChangeFeed>()
  #serviceInformer: Informer<CachedService> | undefined
  readonly #getResourceInformers = once(() => this.#startResourceInformers())
  readonly #getNodeInformer = once(() =>
    this.startInformer(nodeCollection, (node) => {
      this.#ownAnnotations.observe(node)
      return parseNode(node)
    }),
  )
  readonly #ownAnnotations: ReturnType<typeof trackOwnAnnotations>
  readonly #getNamespaceInformer = once(() => this.startInformer(namespaceCollection, parseNamespace))
  readonly #getSecretInformer = once(() => this.#startSecretInformer())

  constructor(options: SharedWatchOptions) {
    this.#options = options
    this.#ownAnnotations = trackOwnAnnotations(options.nodeName)
  }

  /** The cached Services by `namespace/name`. The map is empty until a subscriber has selected Services. */
  get services(): ReadonlyMap<string, CachedService> {
    return this.#serviceInformer?.values ?? new Map()
  }

  /** Sends the current state of the selected resources to `handlers`, and then every change. */
  subscribe(selection: WatchSelection, handlers: ClusterHandlers): { stop(): void } {
    const { cluster, log } = this.#options
    const feeds = this.#selectChangeFeeds(selection)
    return subscribeToFeeds(feeds, handlers, cluster.server, log, selection.fresh ? this.#relist() : undefined)
  }

  /** Starts an informer that runs until `stop`. `keep` converts each object to its cached value. */
  startInformer<T, Kind extends string>(
    collection: Collection<Kind>,
    keep: InformerOptions<T, Kind>["keep"],
    mustWait?: () => boolean,
  ): Informer<T> {
    const { cluster, log, time } = this.#options
    const informer = startInformer({ cluster, collection, keep, mustWait, log, time })
    this.#informers.push(informer)
    return informer
  }

  /** An informer whose first list is still running needs no second one. */
  async #relist(): Promise<void> {
    const informers = [this.#serviceInformer, this.#getResourceInformers().pools, this.#getNamespaceInformer()]
    await Promise.all(informers.flatMap((informer) => (informer?.isListed ? informer.relist() : [])))
  }

  /** Stops all watches, and resolves when they are closed. */
  async stop(): Promise<void> {
    await Promise.all(this.#informers.map((informer) => informer.stop()))
  }

  /** Returns the change feeds of the selected resources, and starts the feeds that are not running yet. */
  #selectChangeFeeds(selection: WatchSelection): readonly ClusterChangeFeed[] {
    const { namespace } = this.#options
    const { passwordSecrets = false, speakerPods } = selection
    const feeds: ClusterChangeFeed[] = []
    const add = (name: string, start: () => ClusterChangeFeed) => {
      const feed = this.#changeFeeds.get(name) ?? start()
      this.#changeFeeds.set(name, feed)
      feeds.push(feed)
    }

    // Services start before endpoints, because a speaker filters the endpoints by its cached Services.
    if (selection.services) add("services", () => this.#startServiceChangeFeed())
    if (selection.endpoints) add("endpoints", () => this.#startEndpointsFeed())
    if (selection.nodes)
      add("nodes", () => createObjectFeed(this.#getNodeInformer(), (name, node) => (on) => on.node?.(name, node)))
    if (selection.configuration)
      add(passwordSecrets ? "configuration with secrets" : "configuration", () =>
        this.#startConfigFeed(passwordSecrets),
      )

    if (selection.serviceReports)
      add("service reports", () =>
        this.#startListChangeFeed(serviceReportCollection(namespace), parseServiceReport, (on, all) =>
          on.serviceReports?.(all),
        ),
      )
    if (selection.silentNodes)
      add("silent nodes", () =>
        this.#startListChangeFeed(silentNodeCollection(namespace), parseSilentNodeReport, (on, all) =>
          on.silentNodes?.(all),
        ),
      )
    if (speakerPods)
      add(`pods ${speakerPods.labelSelector}`, () =>
        this.#startListChangeFeed(podCollection(namespace, speakerPods.labelSelector), parseSpeakerPod, (on, all) =>
          on.speakerPods?.(all),
        ),
      )
    return feeds
  }

  #startServiceChangeFeed(): ClusterChangeFeed {
    const { isSpeaker, onServiceChange } = this.#options
    const keep: InformerOptions<CachedService, "Service">["keep"] = (object, previous) => {
      const isLoadBalancer = object.spec?.type === "LoadBalancer"
      // A speaker adds only LoadBalancer Services to its cache. It keeps a cached Service whose type changes later, so that the
      // change is not mistaken for a deletion.
      if (isSpeaker && !isLoadBalancer && previous === undefined) return undefined
      const service = parseService(object)
      const isWritten =
        !isSpeaker && (isLoadBalancer || object.status?.conditions !== undefined || previous?.object !== undefined)
      const publishNotReadyAddresses = object.spec?.publishNotReadyAddresses === true
      return { object: isWritten ? object : undefined, service, publishNotReadyAddresses }
    }
    // After an outage, each watch returns in its own time. New Services must not meet the pools from before it.
    const informer = this.startInformer(serviceCollection, keep, () => !isSpeaker && this.#arePoolsStale())
    this.#serviceInformer = informer
    informer.listen({
      changed: (key, cached) => {
        // A Service keeps its address, so it must not overtake the pools and Namespaces that arrived before it.
        if (cached?.object !== undefined) this.#changeFeeds.get("configuration")?.flush?.()
        onServiceChange(key, cached?.object)
      },
      restored: () => {
        for (const key of informer.values.keys()) onServiceChange(key, undefined)
      },
    })
    return createObjectFeed(informer, (key, cached) => (on) => on.service?.(key, cached?.service))
  }

  #arePoolsStale(): boolean {
    if (!this.#changeFeeds.has("configuration")) return false
    return [this.#getResourceInformers().pools, this.#getNamespaceInformer()].some(
      ({ connection }) => connection.kind === "lost",
    )
  }

  #startEndpointsFeed(): ClusterChangeFeed {
    const { isSpeaker, log } = this.#options
    const informer = this.startInformer(endpointSliceCollection, (object, previous?: ParsedEndpointSlice) => {
      const slice = parseEndpointSlice(object, previous)
      if (slice === undefined)
        log.error(`EndpointSlice ${getCacheKey(object)} has no label kubernetes.io/service-name and is ignored`)
      return slice
    })
    return createEndpointsFeed(informer, isSpeaker ? this.#serviceInformer : undefined)
  }

  #startConfigFeed(hasSecrets: boolean): ClusterChangeFeed {
    const resources = this.#getResourceInformers()
    const secrets = hasSecrets ? this.#getSecretInformer() : undefined
    const nodes = this.#getNodeInformer()
    const { cluster, isSpeaker, namespace } = this.#options
    // Namespaces only decide which pool a Service may use, and that is for the controller to judge.
    const namespaces = isSpeaker ? undefined : this.#getNamespaceInformer()
    const gateways = isSpeaker ? undefined : this.startInformer(configStateCollection(namespace), parseGateways)
    return createDebouncedFeed(
      [
        ...Object.values(resources),
        this.#ownAnnotations.extend(nodes),
        ...(namespaces ? [namespaces] : []),
        ...(secrets ? [secrets] : []),
        ...(gateways ? [makeOptional(gateways)] : []),
      ],
      () => {
        const configuration = this.#ownAnnotations.addTo(
          collectResources(resources, nodes, namespaces, secrets, gateways),
        )
        const apiAddresses = isSpeaker ? [] : cluster.listServerAddresses()
        const { ownApiAddress } = this.#options
        const known = { ...(apiAddresses.length > 0 && { apiAddresses }), ...(ownApiAddress && { ownApiAddress }) }
        const all = isSpeaker ? configuration : { ...configuration, ...known }
        return (on) => on.configuration?.(all)
      },
      this.#options.time,
    )
  }

  /** Watches a collection, and calls `deliver` with all of its objects after each burst of changes. */
  #startListChangeFeed<T, Kind extends string>(
    collection: Collection<Kind>,
    keep: InformerOptions<T, Kind>["keep"],
    deliver: (on: ClusterHandlers, all: readonly T[]) => void,
  ): ClusterChangeFeed {
    const informer = this.startInformer(collection, keep)
    return createDebouncedFeed(
      [informer],
      () => {
        const all = [...informer.values.values()]
        return (on) => deliver(on, all)
      },
      this.#options.time,
    )
  }

  /** Starts an informer for each kind of MetalLB configuration resource, such as IPAddressPool. */
  #startResourceInformers(): ResourceInformers {
    const { namespace, onPool } = this.#options
    const informers = Object.entries(configurationCollections(namespace)).map(([name, collection]) => {
      const keep = createResourceParser(collection)
      const observeAndKeep: typeof keep = (object, previous) => {
        if (name === "pools") onPool(object)
        return keep(object, previous)
      }
      return [name, this.startInformer(collection, observeAndKeep)]
    })
    return Object.fromEntries(informers) as ResourceInformers
  }

  /** Starts the two watches that only speakers need: the BGP password Secrets and the ConfigMap `bgpextras`. */
  #startSecretInformer() {
    const { namespace, readExtras, log } = this.#options
    watchBgpExtras({ namespace, log, startInformer: this.startInformer.bind(this) }, readExtras)
    return this.startInformer(secretCollection(namespace), createSecretParser())
  }
}

/** Returns an informer that counts as listed and connected once it has failed. The roles of an old MetalLB may deny the list. */
function makeOptional<T>(informer: Informer<T>): Informer<T> {
  let hasFailed = false
  return {
    ...informer,
    connection: { kind: "connected" },
    get isListed() {
      return informer.isListed || hasFailed
    },
    listen(listener) {
      informer.listen({
        ...listener,
        connection() {
          if (hasFailed || informer.isListed || informer.connection.kind !== "lost") return
          hasFailed = true
          listener.listed?.()
        },
      })
    },
  }
}

/** Returns a function that calls `make` on first use, and returns the same result from then on. */
function once<T>(make: () => T): () => T {
  let created: { readonly value: T } | undefined
  return () => (created ??= { value: make() }).value
}
