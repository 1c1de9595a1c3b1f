// A speaker that starts while a pool is kept in layer 2 (`config/kept-layer2.ts`) knows nothing of that, and must not be elected.
// The keepers name the pool in gossip, and that speaker replies with a flag. So all exclude the same nodes.
import type { Member } from "../../cluster/messages.ts"
import { hashName, type NodeMeta } from "../../cluster/node-meta.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { limitKeptLayer2, listKeptPools } from "../../config/kept-layer2.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import { isLiveMember } from "./members.ts"

type Members = ReadonlyMap<string, Member>

export function buildKeeperMeta(
  snapshot: ConfigSnapshot | undefined,
  members: Members,
): Pick<NodeMeta, "keptPools" | "lacksKeptPool"> {
  if (snapshot === undefined) return {}
  const kept = listKeptPools(snapshot).map(hashName)
  const named = new Set(members.values().flatMap((one) => (isLiveMember(one) && one.nodeMeta?.keptPools) || []))
  const inLayer2 = snapshot.pools.values().filter(({ l2Advertisements }) => l2Advertisements.length > 0)
  const isLacking = named.size > 0 && !named.isSubsetOf(new Set(inLayer2.map(({ name }) => hashName(name))))
  return omitUndefined({ keptPools: kept.length > 0 ? kept : undefined, lacksKeptPool: isLacking || undefined })
}

export function limitToKeepers(snapshot: ConfigSnapshot, members: Members): ConfigSnapshot {
  if (listKeptPools(snapshot).length === 0) return snapshot
  return limitKeptLayer2(snapshot, (node) => {
    const meta = members.get(node)?.nodeMeta
    // MetalLB's speakers have no metadata, and keep their whole configuration.
    return meta?.lacksKeptPool !== true
  })
}
