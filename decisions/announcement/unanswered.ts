// A switch can drop one node's replies for Service addresses. Its monitors tell it through gossip, and it gives those addresses up.
import { hashName, maxFaults, type NodeMeta } from "../../cluster/node-meta.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import { listScopes, maxSingle } from "./faults.ts"

/** A cloud may drop the replies of every node. */
const maxNodes = 3
/** Only an announcement shows whether the fault is over. */
export const retryMs = 600_000

/** Returns what a monitor publishes, given the node that should answer for each address. */
export function listUnanswered(nodes: ReadonlyMap<Ip, string>, snapshot: ConfigSnapshot): NodeMeta["unanswered"] {
  const all = [...nodes].map(([ip, name]) => {
    const [pool = 0, scope = 0] = listScopes("layer2", ip, snapshot)
    return { node: hashName(name), pool, scope }
  })
  const listed = [...Map.groupBy(all, ({ node, pool }) => `${node} ${pool}`).values()].flatMap((some) =>
    some.length > maxSingle
      ? some.slice(0, 1).map(({ node, pool }) => ({ node, scope: pool }))
      : some.map(({ node, scope }) => ({ node, scope })),
  )
  // The order of the tests must not change the metadata.
  listed.sort((a, b) => a.node - b.node || a.scope - b.scope)
  return listed.length === 0 ? undefined : listed.slice(0, maxFaults)
}

/**
 * Returns the scopes that this node gives up now.
 * @param heard The speakers whose acks arrive, on the interface that has most.
 * @param announced Is read only if a monitor reports this node.
 */
export function judgeUnanswered(
  self: string,
  others: readonly (Pick<NodeMeta, "faults" | "unanswered"> & { readonly name: string })[],
  heard: readonly string[],
  announced: Iterable<Ip>,
  snapshot: ConfigSnapshot,
): ReadonlySet<number> {
  const tag = hashName(self)
  const reports = others.filter(({ unanswered }) => unanswered?.some(({ node }) => node === tag))
  // A monitor at the end of a lossy path is not heard, and must not outvote one that is.
  const monitors = new Set([...heard, ...reports.map(({ name }) => name)]).size
  const isAgreed = (scopes: readonly number[]) =>
    reports.filter(({ unanswered }) => unanswered?.some(({ node, scope }) => node === tag && scopes.includes(scope)))
      .length >= Math.min(2, monitors)

  const given = new Set<number>()
  for (const ip of reports.length === 0 ? [] : announced) {
    const scopes = listScopes("layer2", ip, snapshot)
    const tried = others.filter(({ faults }) =>
      faults?.some(({ cause, scope }) => cause === "unanswered" && scopes.includes(scope)),
    ).length
    if (tried >= Math.min(maxNodes - 1, others.length)) continue
    const scope = scopes.find((_, index) => isAgreed(scopes.slice(0, index + 1)))
    if (scope !== undefined) given.add(scope)
  }
  return given
}
