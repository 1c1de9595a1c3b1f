import type { ParsedResource } from "../../config/objects.ts"
import type { ConfigurationKind } from "../../config/validation-error.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { ApiClient } from "../client/connection/api-client.ts"
import {
  type Collection,
  defineCollection,
  nodeCollection,
  serviceCollection,
} from "../client/connection/collections.ts"
import { parseNode } from "../client/watch/parse/cluster.ts"
import { configurationCollections } from "../client/watch/parse/configuration.ts"
import { parseResource } from "../client/watch/parse/resource.ts"
import { parseService } from "../client/watch/parse/service.ts"
import { parseIp } from "../../protocols/ip.ts"
import { asStringMap, type JsonObject } from "../../common/json.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseAddressRecords, retentionConfigMap } from "../../config/address-records.ts"
import type { AddressHolder } from "./pool-edit.ts"
import type { ExistingObjects, ListedKind } from "./review.ts"
import { requestList } from "../client/connection/requests.ts"

// The timeout for listing the configuration. The API server waits only ten seconds for a webhook.
const listTimeoutMs = 8_000
/** A review can wait for two such lists, and must not fail for the sake of a warning. */
const servicesTimeoutMs = 4_000
const pageSize = 500
const maxPages = 200

/**
 * Returns a function that lists the existing configuration from the API server, because a cache may miss recent writes. It skips
 * objects that violate the schema. If a list request fails, it returns the same error message as MetalLB.
 */
export function createLister(cluster: ApiClient, namespace: string) {
  const collections = { ...configurationCollections(namespace), nodes: nodeCollection, services: serviceCollection }
  const latest = new Map<ListedKind, Promise<unknown>>()
  const waiting = new Map<ListedKind, ReturnType<typeof read>>()

  async function read(name: ListedKind): Promise<Result<readonly unknown[], string>> {
    waiting.delete(name)
    if (name === "services") return listHolders(cluster, namespace)
    const listed = await list(cluster, collections[name], (object) => [object])
    if (!listed.ok) return listed
    return ok(name === "nodes" ? listed.value.map(parseNode) : parseValidResources(listed.value, collections[name]))
  }

  /** Each kind has one list in flight, however many reviews arrive. They share the next, because that one may be too old. */
  function readNext(name: ListedKind) {
    const next = waiting.get(name) ?? Promise.resolve(latest.get(name)).then(() => read(name))
    waiting.set(name, next)
    latest.set(
      name,
      next.then(() => undefined),
    )
    return next
  }

  return async (needed: readonly ListedKind[]): Promise<Result<ExistingObjects, string>> => {
    const lists = await Promise.all(needed.map(async (name) => [name, await readNext(name)] as const))
    const found: Partial<Record<ListedKind, unknown>> = {}
    for (const [name, listed] of lists) {
      if (listed.ok) found[name] = listed.value
      else if (name !== "services") return err(formatListError(name, needed, collections[name].kind, listed.error))
    }
    // The cast is safe, because each spec was validated against the schema of its kind.
    return ok(found as ExistingObjects)
  }
}

function formatListError(name: ListedKind, needed: readonly ListedKind[], kind: string, inner: string): string {
  if (needed.includes("peers")) return `failed to get existing ${kind} objects: ${inner}`
  return `${inner}\nfailed to get existing ${name === "l2Advertisements" ? "v1beta1.L2Advertisement" : kind} objects`
}

function parseValidResources(
  objects: readonly JsonObject[],
  { kind }: Collection<ConfigurationKind>,
): readonly ParsedResource[] {
  return objects.map((object) => parseResource(object, kind)).filter(({ violations }) => violations === undefined)
}

async function listHolders(cluster: ApiClient, namespace: string): Promise<Result<readonly AddressHolder[], string>> {
  const signal = AbortSignal.timeout(servicesTimeoutMs)
  const [holders, records] = await Promise.all([
    list(cluster, serviceCollection, toHolder, signal),
    requestList(cluster, defineCollection("v1", "configmaps", "ConfigMap", namespace), {
      query: { fieldSelector: `metadata.name=${retentionConfigMap}` },
      signal,
    }),
  ])
  const text = records.ok ? asStringMap(records.value.items[0]?.data)["displaced"] : undefined
  const displaced = parseAddressRecords(text ?? "").records
  if (!holders.ok) return holders
  return ok(
    holders.value.map((holder) => omitUndefined({ ...holder, displaced: displaced.get(holder.key)?.addresses })),
  )
}

function toHolder(object: JsonObject): readonly AddressHolder[] {
  const { key, type, ingress } = parseService(object)
  const addresses = ingress.flatMap(({ ip }) => parseIp(ip) ?? [])
  return type === "LoadBalancer" && addresses.length > 0 ? [{ key, addresses }] : []
}

async function list<T>(
  cluster: ApiClient,
  collection: Collection,
  keep: (object: JsonObject) => readonly T[],
  signal?: AbortSignal,
): Promise<Result<readonly T[], string>> {
  const found: T[] = []
  let next: string | undefined
  for (let page = 0; page < maxPages; page++) {
    const query = { limit: pageSize, continue: next }
    const response = await requestList(cluster, collection, {
      query,
      timeoutMs: listTimeoutMs,
      ...(signal && { signal }),
    })
    if (!response.ok) return err(response.error.message)
    found.push(...response.value.items.flatMap(keep))
    next = response.value.next
    if (next === undefined) return ok(found)
  }
  return err(`the webhook cannot list more than ${maxPages * pageSize} ${collection.resource}`)
}
