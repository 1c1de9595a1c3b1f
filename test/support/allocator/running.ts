import type { AllocatorMessage, AllocatorMetrics, LatestAllocation } from "../../../actors/allocator/messages.ts"
import { controllerActor, type ControllerConfig } from "../../../actors/controller.ts"
import { type HistoryFiles, historyActor, historyRef } from "../../../actors/history/history.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { createRealEnvironment } from "../../../supervision/real-environment.ts"
import type { ActorRef } from "../../../supervision/reference.ts"
import { createActorRef, startActorSystem, type ActorSystem } from "../../../supervision/system.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { recordingLog } from "../supervision/harness.ts"
import { MemoryClusterApi } from "../memory-cluster-api.ts"
import { poolResourcesOf, type PoolSpecs } from "../pools.ts"

/** A controller with an in-memory cluster, and accessors for its results. */
export interface RunningController {
  readonly api: MemoryClusterApi
  readonly system: ActorSystem
  readonly log: ReturnType<typeof recordingLog>
  readonly addresses: (key: string) => string
  readonly pools: (specs: PoolSpecs) => void
  /** Retries while the allocator restarts. */
  readonly metrics: () => Promise<AllocatorMetrics>
  readonly explain: (key: string) => Promise<LatestAllocation | undefined>
  /** Addresses that were assigned twice without a sharing key. Updated on every write. */
  readonly duplicates: string[]
}

export interface RunOptions extends Pick<ControllerConfig, "retention" | "hasPredecessor" | "renewLease"> {
  readonly loadBalancerClass?: string
  /** Populates the cluster before the controller starts. */
  readonly before?: (api: MemoryClusterApi) => void
  readonly environment?: Environment
  /** Absent: no history is recorded. */
  readonly history?: HistoryFiles
}

export function startController(pools: PoolSpecs, options: RunOptions = {}): RunningController {
  const api = new MemoryClusterApi()
  const duplicates: string[] = []
  api.onService = () => void duplicates.push(...findDuplicates(api))
  api.configure({ pools: poolResourcesOf(pools) })
  options.before?.(api)

  const log = recordingLog()
  const system = startActorSystem({
    name: "test",
    environment: options.environment ?? createRealEnvironment(),
    log,
  })
  const { loadBalancerClass, history: files, retention, hasPredecessor, renewLease } = options
  if (files !== undefined) system.spawn({ id: "history", actor: historyActor, config: { maxEntries: 10_000, files } })
  system.spawn({
    id: "controller",
    actor: controllerActor,
    config: omitUndefined({
      api,
      loadBalancerClass,
      retention,
      hasPredecessor,
      renewLease,
      history: files && historyRef,
    }),
  })

  const allocator = createActorRef<AllocatorMessage>("/controller/allocator")
  const query = async <R>(make: (replyTo: ActorRef<R>) => AllocatorMessage): Promise<R> => {
    for (;;) {
      const reply = await system.ask<AllocatorMessage, R>(allocator, make, 5_000)
      if (reply.ok) return reply.value
      await new Promise((resolve) => setImmediate(resolve))
    }
  }

  return {
    api,
    system,
    log,
    duplicates,
    addresses: (key) => (api.services.get(key)?.ingress ?? []).map(({ ip }) => ip).join(" "),
    pools: (specs) => api.configure({ pools: poolResourcesOf(specs) }),
    metrics: () => query<AllocatorMetrics>((replyTo) => ({ kind: "metrics", replyTo })),
    explain: (key) => query<LatestAllocation | undefined>((replyTo) => ({ kind: "explain", key, replyTo })),
  }
}

function findDuplicates(api: MemoryClusterApi): string[] {
  const holders = new Map<string, string[]>()
  for (const { key, ingress, annotations } of api.services.values())
    for (const { ip } of ingress)
      if (annotations["metallb.io/allow-shared-ip"] === undefined) holders.set(ip, [...(holders.get(ip) ?? []), key])
  return [...holders].filter(([, keys]) => keys.length > 1).map(([ip, keys]) => `${ip}: ${keys.join(" ")}`)
}

/** Delays writes and their responses at random, and makes some fail. */
export function injectWriteFailures(api: MemoryClusterApi, { random, timers }: Environment): void {
  const pause = () => new Promise<void>((resolve) => void timers.after(random.u32() % 40, resolve))
  api.beforeWrite = async () => {
    await pause()
    const outcome = random.u32() % 10
    return outcome === 0 ? { kind: "failed", message: "busy" } : outcome === 1 ? { kind: "conflict" } : undefined
  }
  api.beforeAnswer = pause
}
