import { once } from "node:events"
import { unlink } from "node:fs/promises"
import type { JsonObject } from "../../kubernetes/schema/json.ts"
import { type FailureInjection, createFailureInjection } from "./chaos.ts"
import type { Crd } from "./definition.ts"
import { EventExpiry } from "./expiry.ts"
import { ResourceHandlers } from "./handlers.ts"
import { ApiListener } from "./http.ts"
import { ServiceAllocator } from "./kinds/allocator.ts"
import { createBuiltinKinds } from "./kinds/builtin.ts"
import type { VersionConverter } from "./kinds/custom.ts"
import { validateCrd } from "./kinds/definition-validation.ts"
import { cloneJson, type KubeObject } from "./object.ts"
import { KindRegistry } from "./registry.ts"
import { toServedVersion } from "./forms.ts"
import { toStoreKey, ResourceStore, type RequestTarget } from "./resources.ts"
import { ApiError } from "./status.ts"
import { Store } from "./store.ts"

export interface EmbeddedApiOptions {
  /** The TCP addresses and Unix sockets that the server listens on. For TCP, the default is 127.0.0.1 and a free port. */
  readonly listen: readonly ListenAddress[]
  /** CustomResourceDefinitions to serve from the start. */
  readonly definitions: readonly Crd[]
  /**
   * The functions that convert objects between API versions, keyed by CRD name, such as `bgppeers.metallb.io`. If a CRD has no
   * function, conversion changes only `apiVersion`.
   */
  readonly conversions?: Readonly<Record<string, VersionConverter>>
  /** The objects to create when the server starts, unless they exist. They are created in order, so put Namespaces first. */
  readonly seeds?: readonly JsonObject[]
  /** The CIDRs of cluster IPs, primary family first. Two make the cluster dual-stack. Default 10.96.0.0/16. */
  readonly serviceCidrs?: readonly string[]
  readonly nodePorts?: readonly [number, number]
  /** Wall clock in ms since 1970, for timestamps and ages. */
  readonly nowMs?: () => number
  /** The number of watch events that are kept for watches that start at an old revision. Default 10 000. */
  readonly historyEvents?: number
  readonly maxObjects?: number
  readonly bookmarkIntervalMs?: number
  readonly watchBufferBytes?: number
  readonly maxWatches?: number
  /** How long Kubernetes Events are kept. The default is one hour. */
  readonly eventSeconds?: number
  /** The maximum number of Kubernetes Events that are kept. The default is 10 000. */
  readonly maxEvents?: number
}

type ListenAddress = { readonly host?: string; readonly port?: number } | { readonly socket: string }

/** A running embedded API server. */
export interface EmbeddedApi {
  /** The URL of the first TCP listener, or an empty string if there is none. */
  readonly url: string
  readonly chaos: FailureInjection
  /** A client that reads and writes objects within this process, without HTTP. Objects are validated as for HTTP requests. */
  readonly objects: InProcessApiClient
  readonly revision: () => number
  readonly counts: () => EmbeddedApiCounts
  /** Drops the watch history. Watches from an earlier revision get 410 Expired. */
  compact(): void
  /** Ends every open watch. */
  closeWatches(): void
  close(): Promise<void>
}

interface EmbeddedApiCounts {
  readonly objects: number
  readonly watches: number
  readonly requests: number
  readonly internalErrors: number
  readonly slowWatchersClosed: number
}

interface InProcessApiClient {
  get(apiVersion: string, kind: string, name: string, namespace?: string): KubeObject | undefined
  list(apiVersion: string, kind: string, namespace?: string): KubeObject[]
  /**
   * Creates an object.
   * @throws {ApiError} if the server rejects the request. `put` and `delete` throw in the same way.
   */
  create(object: JsonObject): KubeObject
  /** Creates or replaces an object, including its status. Ignores `resourceVersion`. */
  put(object: JsonObject): KubeObject
  delete(apiVersion: string, kind: string, name: string, namespace?: string): void
}

const CRDS = "apiextensions.k8s.io/customresourcedefinitions"

/** Starts an API server with the four system namespaces, the `kubernetes` Service, and the CRDs and objects in `options`. */
export async function startEmbeddedApi(options: EmbeddedApiOptions): Promise<EmbeddedApi> {
  const nowMs = options.nowMs ?? Date.now
  const store = new Store({
    events: options.historyEvents ?? 10_000,
    objects: options.maxObjects ?? 200_000,
  })
  const networks = options.serviceCidrs ?? ["10.96.0.0/16"]
  const allocator = new ServiceAllocator(networks, options.nodePorts ?? [30_000, 32_767])
  const registry = new KindRegistry(createBuiltinKinds(allocator), options.conversions ?? {})
  const resources = new ResourceStore(store, nowMs)

  const expiry = new EventExpiry(store, nowMs, {
    seconds: options.eventSeconds ?? 3600,
    count: options.maxEvents ?? 10_000,
  })
  store.history.subscribe((event) => {
    const { storageKey, name } = event.key
    expiry.observe(event)
    const now = event.type === "DELETED" ? undefined : event.object
    if (storageKey === "/services") allocator.observe(event.old, now)
    if (storageKey === CRDS) syncDefinition(registry, store, name, now)
    resources.deletion.observe(event)
  })

  const objects = createDirectClient(registry, resources, store)
  seedObjects(objects, allocator, options)
  store.history.compact(store.revision)

  const handlers = new ResourceHandlers(store, resources, nowMs)
  const chaos = createFailureInjection()
  const shared = {
    store,
    registry,
    handlers,
    chaos,
    bookmarkIntervalMs: options.bookmarkIntervalMs ?? 60_000,
    watchBufferBytes: options.watchBufferBytes ?? 16 * 1024 * 1024,
    maxWatches: options.maxWatches ?? 2000,
  }
  const listeners = await Promise.all(options.listen.map((address) => listen(new ApiListener(shared), address)))

  const sum = (count: (listener: ApiListener) => number) =>
    listeners.reduce((total, listener) => total + count(listener), 0)
  return {
    url: listeners.map((listener) => getUrl(listener)).find((url) => url !== "") ?? "",
    chaos,
    objects,
    revision: () => store.revision,
    counts: () => ({
      objects: store.size,
      watches: sum((listener) => listener.watches),
      requests: sum((listener) => listener.counts.requests),
      internalErrors: sum((listener) => listener.counts.internalErrors),
      slowWatchersClosed: sum((listener) => listener.counts.slowWatchersClosed),
    }),
    compact: () => store.history.compact(store.revision),
    closeWatches: () => {
      for (const listener of listeners) listener.closeWatches()
    },
    close: async () => {
      for (const listener of listeners) {
        const closed = once(listener.server, "close")
        listener.server.close()
        listener.closeWatches()
        listener.server.closeAllConnections()
        await closed
      }
    },
  }
}

function syncDefinition(registry: KindRegistry, store: Store, crdName: string, now: KubeObject | undefined): void {
  if (now !== undefined) {
    if (validateCrd(now).length === 0) registry.define(now as unknown as Crd)
    return
  }
  for (const kind of registry.remove(crdName)) {
    for (const object of store.list(kind.storageKey)) {
      const { namespace = "", name = "" } = object.metadata
      store.remove({ storageKey: kind.storageKey, namespace, name })
    }
  }
}

function seedObjects(objects: InProcessApiClient, allocator: ServiceAllocator, options: EmbeddedApiOptions): void {
  for (const namespace of ["default", "kube-system", "kube-public", "kube-node-lease"]) {
    createIfAbsent(objects, { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } })
  }
  createIfAbsent(objects, buildKubernetesService(allocator))
  for (const definition of options.definitions) objects.put(toDefinitionObject(definition))
  for (const seed of options.seeds ?? []) createIfAbsent(objects, seed)
}

async function listen(listener: ApiListener, address: EmbeddedApiOptions["listen"][number]): Promise<ApiListener> {
  if ("socket" in address) {
    await unlink(address.socket).catch(() => undefined)
    listener.server.listen(address.socket)
  } else listener.server.listen(address.port ?? 0, address.host ?? "127.0.0.1")
  await once(listener.server, "listening")
  return listener
}

function getUrl(listener: ApiListener): string {
  const address = listener.server.address()
  if (address === null || typeof address === "string") return ""
  return `http://${address.family === "IPv6" ? `[${address.address}]` : address.address}:${address.port}`
}

function createIfAbsent(objects: InProcessApiClient, object: JsonObject): void {
  try {
    objects.create(object)
  } catch (error) {
    if (!(error instanceof ApiError && error.body["reason"] === "AlreadyExists")) throw error
  }
}

function buildKubernetesService(allocator: ServiceAllocator): JsonObject {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "kubernetes", namespace: "default", labels: { component: "apiserver", provider: "kubernetes" } },
    spec: {
      type: "ClusterIP",
      clusterIP: allocator.getFirstAddress(),
      ipFamilyPolicy: "SingleStack",
      ports: [{ name: "https", port: 443, protocol: "TCP", targetPort: 16_443 }],
    },
  }
}

function toDefinitionObject(definition: Crd): JsonObject {
  const { plural } = definition.spec.names
  return {
    ...(cloneJson(definition) as unknown as JsonObject),
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { ...definition.metadata, name: `${plural}.${definition.spec.group}` },
  }
}

function createDirectClient(registry: KindRegistry, resources: ResourceStore, store: Store): InProcessApiClient {
  const toTarget = (
    apiVersion: string,
    kindName: string,
    name: string,
    namespace: string,
    subresource = "",
  ): RequestTarget => {
    const kind = registry.findByKind(apiVersion, kindName)
    if (kind === undefined) throw new Error(`no resource ${kindName} of ${apiVersion} is served`)
    const manager = "kube-apiserver"
    return { kind, namespace, name, subresource, manager, isDryRun: false, fieldValidation: "Warn", warnings: [] }
  }

  const getObjectTarget = (object: JsonObject, subresource = ""): RequestTarget => {
    const { apiVersion, kind, metadata } = object as KubeObject
    return toTarget(apiVersion, kind, metadata.name ?? "", metadata.namespace ?? "", subresource)
  }

  return {
    get: (apiVersion, kindName, name, namespace = "") => {
      const resolved = toTarget(apiVersion, kindName, name, namespace)
      const object = store.get(toStoreKey(resolved))
      return object === undefined ? undefined : cloneJson(toServedVersion(resolved.kind, object))
    },

    list: (apiVersion, kindName, namespace = "") => {
      const { kind } = toTarget(apiVersion, kindName, "", namespace)
      return store.list(kind.storageKey, namespace).map((object) => cloneJson(toServedVersion(kind, object)))
    },

    create: (object) => cloneJson(resources.create(getObjectTarget(object), object)),

    put: (object) => {
      const target = getObjectTarget(object)
      const present = store.get(toStoreKey(target))
      const body = cloneJson(object) as KubeObject
      if (present === undefined) resources.create(target, body)
      else {
        body.metadata.resourceVersion = present.metadata.resourceVersion ?? ""
        resources.update(target, () => body, { isReplace: true })
      }
      if (body.status !== undefined && target.kind.rules.hasStatusSubresource === true) {
        const { status } = body
        resources.update(getObjectTarget(object, "status"), (old) => ({ ...old, status }), { isReplace: false })
      }
      return cloneJson(resources.get(target))
    },

    delete: (apiVersion, kindName, name, namespace = "") => {
      resources.delete(toTarget(apiVersion, kindName, name, namespace), {})
    },
  }
}
