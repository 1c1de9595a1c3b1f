import type {
  AllocatorMessage,
  AllocatorMetrics,
  StatusWriterMessage,
  StatusWriterMetrics,
} from "../actors/allocator/messages.ts"
import type { DeadNodesCommand, DeadNodesStatus } from "../actors/dead-nodes/messages.ts"
import { createActorRef } from "../supervision/system.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import {
  type LeaderMetrics,
  exportControllerClient,
  exportAllocatorMetrics,
  listControllerQueues,
  exportLeaderMetrics,
} from "./metrics/controller.ts"
import { exportDeadNodeMetrics } from "./dead-nodes.ts"
import type { Leadership } from "./leadership.ts"
import type { Daemon, Endpoints } from "./run.ts"
import { jsonResponse } from "./http/serve.ts"
import type { WebhookServer } from "./webhooks.ts"
import { exportWorkQueueMetrics, toWorkQueueMetrics } from "./metrics/work.ts"
import { queryActor } from "./query-actor.ts"
import type { ActorRef } from "../supervision/reference.ts"

interface ControllerParts {
  /** False for a controller that only serves webhooks. */
  readonly isAllocator: boolean
  readonly leadership: Leadership
  readonly webhooks: WebhookServer | undefined
  readonly exportSourceMetrics: Endpoints["exportMetrics"] | undefined
  readonly isSynced: () => boolean
  /** True while the allocator waits for the initial pool, which only a ready webhook admits. */
  readonly isCreatingPool: () => boolean
}

const allocator = createActorRef<AllocatorMessage>("/controller/allocator")
const writer = createActorRef<StatusWriterMessage>("/controller/writer")
const requestMetrics = <Reply>(replyTo: ActorRef<Reply>) => ({ kind: "metrics", replyTo }) as const

/** Returns the controller's readiness check, metrics and debug routes. */
export function createControllerEndpoints({ system, api }: Daemon, parts: ControllerParts): Endpoints {
  const { isAllocator, leadership, webhooks, exportSourceMetrics, isSynced, isCreatingPool } = parts
  const readAllocatorMetrics = async () =>
    isAllocator ? queryActor(system, allocator, requestMetrics<AllocatorMetrics>) : undefined
  const readLeaderMetrics = async (): Promise<LeaderMetrics | undefined> => {
    const allocatorMetrics = await readAllocatorMetrics()
    const writerMetrics = allocatorMetrics && (await queryActor(system, writer, requestMetrics<StatusWriterMetrics>))
    return allocatorMetrics && writerMetrics && { allocator: allocatorMetrics, writer: writerMetrics }
  }

  const readDeadNodes = async (node?: string) => {
    if (!isAllocator) return undefined
    return queryActor<DeadNodesCommand, DeadNodesStatus>(system, createActorRef("/dead-nodes"), (replyTo) =>
      omitUndefined({ kind: "status", replyTo, node }),
    )
  }

  let isReady = false
  return {
    async getNotReadyReason() {
      // The webhook's Service sends requests to every ready controller.
      if (webhooks?.isListening() === false) return "the webhook port is not open yet"
      // A controller that was ready as a standby stays ready when it becomes the leader, so that it keeps serving webhooks.
      isReady ||=
        !isAllocator ||
        (leadership.role() === "standby" || isCreatingPool()
          ? isSynced()
          : ((await readAllocatorMetrics())?.isReady ?? false))
      if (isReady) return leadership.getNotReadyReason()
      return isSynced()
        ? "the initial sync of Services is not complete"
        : "waiting for the initial sync with the API server"
    },
    getReadyText: () => (isAllocator && leadership.role() === "standby" ? "standby" : "ok"),

    async exportMetrics(to) {
      // A leader that is cut off may have a successor, whose numbers are newer.
      const leaderState = leadership.isLeading() ? await readLeaderMetrics() : undefined
      exportControllerClient(to, leaderState)
      if (leaderState) exportAllocatorMetrics(to, leaderState.allocator)
      const writes = api.writeCounts()
      exportWorkQueueMetrics(to, [
        ...(leaderState ? listControllerQueues(leaderState) : []),
        toWorkQueueMetrics("PoolStatusController", writes.ipaddresspools),
        toWorkQueueMetrics("ConfigurationStateController", writes.configurationstates),
        ...(webhooks?.listWorkQueues() ?? []),
      ])
      if (isAllocator) exportLeaderMetrics(to, leadership)
      exportDeadNodeMetrics(to, await readDeadNodes())
      await exportSourceMetrics?.(to)
      webhooks?.exportMetrics(to)
    },

    handlers: [
      async ({ path, query }) =>
        path === "/debug/dead-nodes"
          ? jsonResponse((await readDeadNodes(query.get("node") ?? undefined)) ?? null)
          : undefined,
    ],
  }
}
