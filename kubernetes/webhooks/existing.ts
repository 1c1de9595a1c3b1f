import type { ConfigResources, ParsedResource } from "../../config/objects.ts"
import type { ConfigurationKind } from "../../config/validation-error.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { ApiClient } from "../client/connection/api-client.ts"
import { type Collection, nodeCollection } from "../client/connection/collections.ts"
import { parseNode } from "../client/watch/parse/cluster.ts"
import { configurationCollections } from "../client/watch/parse/configuration.ts"
import { parseResource } from "../client/watch/parse/resource.ts"
import type { JsonObject } from "../../common/json.ts"
import type { NeededKind } from "./review.ts"
import { requestList } from "../client/connection/requests.ts"

// The timeout for listing the configuration. The API server waits only ten seconds for a webhook.
const listTimeoutMs = 8_000
const pageSize = 500
const maxPages = 200

/**
 * Returns a function that lists the existing configuration from the API server, because a cache may miss recent writes. It skips
 * objects that violate the schema. If a list request fails, it returns the same error message as MetalLB.
 */
export function createLister(cluster: ApiClient, namespace: string) {
  const collections = { ...configurationCollections(namespace), nodes: nodeCollection }
  const latest = new Map<NeededKind, Promise<unknown>>()
  const waiting = new Map<NeededKind, ReturnType<typeof read>>()

  async function read(name: NeededKind): Promise<Result<readonly unknown[], string>> {
    waiting.delete(name)
    const listed = await list(cluster, collections[name])
    if (!listed.ok) return listed
    return ok(name === "nodes" ? listed.value.map(parseNode) : parseValidResources(listed.value, collections[name]))
  }

  /** Each kind has one list in flight, however many reviews arrive. They share the next, because that one may be too old. */
  function readNext(name: NeededKind) {
    const next = waiting.get(name) ?? Promise.resolve(latest.get(name)).then(() => read(name))
    waiting.set(name, next)
    latest.set(
      name,
      next.then(() => undefined),
    )
    return next
  }

  return async (needed: readonly NeededKind[]): Promise<Result<Partial<ConfigResources>, string>> => {
    const lists = await Promise.all(needed.map(async (name) => [name, await readNext(name)] as const))
    const found: Partial<Record<NeededKind, unknown>> = {}
    for (const [name, listed] of lists) {
      if (!listed.ok) return err(formatListError(name, needed, collections[name].kind, listed.error))
      found[name] = listed.value
    }
    // The cast is safe, because each spec was validated against the schema of its kind.
    return ok(found as Partial<ConfigResources>)
  }
}

function formatListError(name: NeededKind, needed: readonly NeededKind[], kind: string, inner: string): string {
  if (needed.includes("peers")) return `failed to get existing ${kind} objects: ${inner}`
  return `${inner}\nfailed to get existing ${name === "l2Advertisements" ? "v1beta1.L2Advertisement" : kind} objects`
}

function parseValidResources(
  objects: readonly JsonObject[],
  { kind }: Collection<ConfigurationKind>,
): readonly ParsedResource[] {
  return objects.map((object) => parseResource(object, kind)).filter(({ violations }) => violations === undefined)
}

async function list(cluster: ApiClient, collection: Collection): Promise<Result<readonly JsonObject[], string>> {
  const found: JsonObject[] = []
  let next: string | undefined
  for (let page = 0; page < maxPages; page++) {
    const query = { limit: pageSize, continue: next }
    const response = await requestList(cluster, collection, { query, timeoutMs: listTimeoutMs })
    if (!response.ok) return err(response.error.message)
    found.push(...response.value.items)
    next = response.value.next
    if (next === undefined) return ok(found)
  }
  return err(`the webhook cannot list more than ${maxPages * pageSize} ${collection.resource}`)
}
