import { type PoolKeeperMessage, poolKeeperActor, type SourceMetrics } from "../actors/address-source/pool-keeper.ts"
import { retentionConfigMap } from "../config/address-records.ts"
import { sourceConfigMap } from "../config/address-source/exchange.ts"
import { openConfigMapStore } from "../kubernetes/client/writers/config-map-store.ts"
import { openSourceStore } from "../kubernetes/client/writers/source-store.ts"
import { createActorRef } from "../supervision/system.ts"
import { type Leadership, restrictStore } from "./leadership.ts"
import { exportSourceMetrics } from "./metrics/address-sources.ts"
import type { MetricsExporter } from "./metrics/exporter.ts"
import { queryActor } from "./query-actor.ts"
import type { Daemon } from "./run.ts"

/**
 * Starts the controller's part of `--address-sources`, and returns the function that exports its metrics. Without that flag,
 * this module is not loaded.
 */
export function startPoolKeeper(
  { context: { namespace, log }, system, cluster, api }: Daemon,
  loadBalancerClass: string,
  { isLeading, mayWrite }: Leadership,
): (exporter: MetricsExporter) => Promise<void> {
  const config = {
    api,
    store: openSourceStore(cluster, namespace, mayWrite, log),
    exchange: restrictStore(openConfigMapStore(cluster, namespace, sourceConfigMap, log), mayWrite),
    retention: openConfigMapStore(cluster, namespace, retentionConfigMap, log),
    loadBalancerClass,
    isLeader: isLeading,
  }
  system.spawn({ id: "address-sources", actor: poolKeeperActor, config })
  const keeper = createActorRef<PoolKeeperMessage>("/address-sources")
  return async (exporter) => {
    const sources = await queryActor<PoolKeeperMessage, readonly SourceMetrics[]>(system, keeper, (replyTo) => ({
      kind: "metrics",
      replyTo,
    }))
    exportSourceMetrics(exporter, sources ?? [])
  }
}
