// A speaker that starts while a pool is kept in layer 2 (`config/kept-layer2.ts`) knows nothing of that, and must not be elected.
import type { Member } from "../../cluster/messages.ts"
import { limitKeptLayer2, listKeptPools } from "../../config/kept-layer2.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"

/** For each kept pool, the `NodeMeta.startId` of each speaker at the time at which it lost its L2Advertisement. */
export type Keepers = ReadonlyMap<string, ReadonlyMap<string, number | undefined>>

export function updateKeepers(
  before: Keepers,
  snapshot: ConfigSnapshot,
  members: ReadonlyMap<string, Member>,
): Keepers {
  const listStarts = () => new Map(members.values().map(({ name, nodeMeta }) => [name, nodeMeta?.startId]))
  return new Map(listKeptPools(snapshot).map((pool) => [pool, before.get(pool) ?? listStarts()]))
}

export function limitToKeepers(
  snapshot: ConfigSnapshot,
  keepers: Keepers,
  members: ReadonlyMap<string, Member>,
): ConfigSnapshot {
  // Without gossip, nobody can tell who has restarted.
  if (keepers.size === 0 || members.size === 0) return snapshot
  return limitKeptLayer2(snapshot, (pool, node) => {
    const [starts, meta] = [keepers.get(pool), members.get(node)?.nodeMeta]
    // MetalLB's speakers have no metadata, and keep their whole configuration. Those of 0.1.0 have no ID, and keep none of it.
    return meta === undefined || (meta.startId !== undefined && meta.startId === starts?.get(node))
  })
}
