import { pollUntil } from "../../../lab/wait.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"

interface NodeEvent {
  readonly metadata: { readonly name: string }
  readonly involvedObject: { readonly name: string }
  readonly message: string
  readonly count?: number
}

/** Returns one message for each Event that declares a node dead. */
export async function listDeadNodeEvents(cluster: DevCluster): Promise<ReadonlyMap<string, string>> {
  const found = await pollUntil("waiting for the Events of the nodes", 60_000, () =>
    cluster.kubectl(["get", "events", "--field-selector=reason=NodeDead", "--output=json"]).catch(() => undefined),
  )
  const { items } = JSON.parse(found) as { items: readonly NodeEvent[] }
  const times = items.flatMap(({ metadata, involvedObject, message, count = 1 }) =>
    Array.from({ length: count }, (_, i) => [`${metadata.name} ${i}`, `${involvedObject.name}: ${message}`] as const),
  )
  return new Map(times)
}
