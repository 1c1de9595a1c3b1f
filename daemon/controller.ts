import type { ControllerFlags } from "./flags/daemon.ts"
import type {
  AllocatorMessage,
  AllocatorMetrics,
  StatusWriterMessage,
  StatusWriterMetrics,
} from "../actors/allocator/messages.ts"
import { type ControllerCommand, controllerActor } from "../actors/controller.ts"
import { deadNodesActor } from "../actors/dead-nodes/dead-nodes.ts"
import type { DeadNodesCommand, DeadNodesStatus } from "../actors/dead-nodes/messages.ts"
import { chaosAccount } from "../kubernetes/client/connection/debug-token.ts"
import { createAccessCheck } from "../kubernetes/client/connection/access.ts"
import { ChartResourceWatcher } from "../kubernetes/client/writers/chart-resources.ts"
import { systemTime } from "../kubernetes/client/connection/time.ts"
import { createClusterApi } from "../kubernetes/client/cluster-api.ts"
import { createRealEnvironment } from "../supervision/real-environment.ts"
import { createActorRef, startActorSystem } from "../supervision/system.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { UserError } from "../common/user-error.ts"
import type { DaemonContext } from "./context.ts"
import {
  type LeaderMetrics,
  exportControllerClient,
  exportAllocatorMetrics,
  listControllerQueues,
  exportLeaderMetrics,
} from "./metrics/controller.ts"
import { startHistory } from "./history.ts"
import { ensureGossipKey } from "./gossip-key.ts"
import { exportDeadNodeMetrics, readDeadNodeOptions } from "./dead-nodes.ts"
import { restrictStore, restrictToLeader, createLeadership } from "./leadership.ts"
import { exportCommonMetrics, exportEventMetrics } from "./metrics/metrics.ts"
import { scrape } from "./metrics/prometheus-text.ts"
import { runUntilStopped, connectToCluster } from "./run.ts"
import { requireToken } from "./http/debug-access.ts"
import { jsonResponse } from "./http/serve.ts"
import { startWebhooks, readWebhookMode } from "./webhooks.ts"
import { exportWorkQueueMetrics, toWorkQueueMetrics } from "./metrics/work.ts"
import { parseDurationMs } from "../common/duration.ts"
import { probeConfigMap } from "../config/address-probes.ts"
import { retentionConfigMap } from "../config/address-records.ts"
import { openConfigMapStore } from "../kubernetes/client/writers/config-map-store.ts"
import { queryActor } from "./query-actor.ts"
import type { ActorRef } from "../supervision/reference.ts"

/**
 * How often the controller checks its API server connection. For the leader, a broken connection hides node failures. A standby
 * only has to notice it before the Lease expires.
 */
const apiHealthCheckMs = { leader: 500, standby: 2_000 }
/** How long the controller waits for its actors to stop after it loses leadership. This is enough for pending API writes. */
const standByWithinMs = 20_000

/**
 * Runs the controller until it stops, and returns the exit code.
 * @throws {UserError} if a flag or the kubeconfig is invalid.
 */
export async function runController(context: DaemonContext<ControllerFlags>): Promise<number> {
  const { flags, log, namespace } = context
  const mode = readWebhookMode(flags)
  const deadNodes = readDeadNodeOptions(flags)
  const retentionMs = parseRetentionMs(flags.text("address-retention"))
  const cluster = await connectToCluster(context)
  const gossipKey = ensureGossipKey(cluster, context)
  const api = createClusterApi(cluster, { namespace, podName: flags.text("pod-name"), log })
  const system = startActorSystem({
    name: "controller",
    environment: createRealEnvironment(),
    log,
    crashed: (...crash) => history.recordCrash(...crash),
  })
  const history = startHistory(system, context, {
    component: "controller",
    name: flags.text("pod-name") || "controller",
    isLeader: () => leadership.role() === "leader",
  })
  const isAllocator = mode !== "onlywebhook"
  let isSynced = false
  const leadership = createLeadership(cluster, context, () => isSynced)
  const checkConnection = () => {
    api.checkConnection()
    setTimeout(checkConnection, apiHealthCheckMs[leadership.role()]).unref()
  }
  checkConnection()
  if (isAllocator) {
    // Standby controllers watch too, so that their cache is already filled when they become the leader.
    const synced = new Promise<void>((resolve) => {
      api.watch({ services: true, configuration: true }, { synced: resolve })
    }).then(() => (isSynced = true))
    let allocatorStarts = 0
    const isLeader = () => leadership.role() === "leader"
    system.spawn({
      id: "dead-nodes",
      actor: deadNodesActor,
      config: { api, ...deadNodes, isLeader: leadership.isLeading },
    })
    const retention = {
      durationMs: retentionMs,
      store: restrictStore(openConfigMapStore(cluster, namespace, retentionConfigMap, log), leadership.maySave),
    }
    const probeStore = restrictStore(openConfigMapStore(cluster, namespace, probeConfigMap, log), leadership.maySave)
    const controller = system.spawn({
      id: "controller",
      actor: controllerActor,
      config: omitUndefined({
        api: restrictToLeader(api, leadership),
        renewLease: leadership.renew,
        namespace,
        isLeader,
        hasPredecessor: () => allocatorStarts++ > 0 || leadership.term() > 0,
        history: history.ref,
        retention,
        probeStore,
        loadBalancerClass: flags.text("lb-class") || undefined,
      }),
    })
    const beginWork = async () => {
      // The first list may be older than the predecessor's last write. The allocator lists again only after it has ended.
      if (leadership.term() > 0) await synced
      if (leadership.role() === "leader") system.send<ControllerCommand>(controller, { kind: "lead" })
    }
    leadership.start({
      started: () => void beginWork(),
      async stopped() {
        await system.ask<ControllerCommand, unknown>(
          controller,
          (replyTo) => ({ kind: "stand-by", replyTo }),
          standByWithinMs,
        )
      },
    })
  }
  const exportSourceMetrics =
    isAllocator && flags.boolean("address-sources")
      ? (await import("./pool-keeper.ts")).startPoolKeeper(system, { cluster, api }, context, leadership)
      : undefined
  // A webhook-only controller still creates its ConfigurationState status object, but reports no validation result in it.
  if (!isAllocator) api.keepConfigurationState()
  const webhooks = startWebhooks(mode, cluster, context)
  const secretName = flags.text("resources-secret")
  let valuesError: string | undefined
  const chartResources =
    secretName === ""
      ? undefined
      : new ChartResourceWatcher({
          cluster,
          namespace,
          secretName,
          hasSources: flags.boolean("address-sources"),
          isLeader: leadership.mayWrite,
          log,
          time: systemTime,
          onChecked: (error) => {
            valuesError = error
            api.reportValuesError(error)
          },
        })
  const allocator = createActorRef<AllocatorMessage>("/controller/allocator")
  const writer = createActorRef<StatusWriterMessage>("/controller/writer")
  const requestMetrics = <Reply>(replyTo: ActorRef<Reply>) => ({ kind: "metrics", replyTo }) as const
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
  try {
    return await runUntilStopped({
      context,
      system,
      getNotReadyReason: async () => {
        // The webhook's Service sends requests to every ready controller.
        if (webhooks?.isListening() === false) return "the webhook port is not open yet"
        // A controller that was ready as a standby stays ready when it becomes the leader, so that it keeps serving webhooks.
        isReady ||=
          !isAllocator ||
          (leadership.role() === "standby" ? isSynced : ((await readAllocatorMetrics())?.isReady ?? false))
        if (isReady) return leadership.getNotReadyReason()
        return isSynced
          ? "the initial sync of Services is not complete"
          : "waiting for the initial sync with the API server"
      },
      getReadyText: () => (isAllocator && leadership.role() === "standby" ? "standby" : "ok"),
      metrics: () =>
        scrape(async (to) => {
          exportCommonMetrics(to, system, cluster)
          context.ports.exportMetrics(to)
          await history.exportMetrics(to)
          // A leader that is cut off may have a successor, whose numbers are newer.
          const leaderState = leadership.isLeading() ? await readLeaderMetrics() : undefined
          exportControllerClient(to, leaderState, valuesError !== undefined)
          if (leaderState) exportAllocatorMetrics(to, leaderState.allocator)
          const writes = api.writeCounts()
          exportWorkQueueMetrics(to, [
            ...(leaderState ? listControllerQueues(leaderState) : []),
            toWorkQueueMetrics("PoolStatusController", writes.ipaddresspools),
            toWorkQueueMetrics("ConfigurationStateController", writes.configurationstates),
            ...(webhooks?.listWorkQueues() ?? []),
          ])
          exportEventMetrics(to, api.eventCounts())
          if (isAllocator) exportLeaderMetrics(to, leadership)
          exportDeadNodeMetrics(to, await readDeadNodes())
          await exportSourceMetrics?.(to)
          webhooks?.exportMetrics(to)
        }),
      access: createAccessCheck({ cluster, nonResourceURL: "/metrics" }),
      killGuard: requireToken(cluster, namespace, chaosAccount),
      handlers: [
        async ({ path, query }) =>
          path === "/debug/dead-nodes"
            ? jsonResponse((await readDeadNodes(query.get("node") ?? undefined)) ?? null)
            : undefined,
        history.handler,
      ],
      async beforeStop() {
        await leadership.stop()
        await history.recordShutdown()
        await webhooks?.drain()
      },
    })
  } finally {
    gossipKey.stop()
    await Promise.all([chartResources?.stop(), leadership.stop()])
    await webhooks?.stop()
    await api.stop()
    await cluster.close()
  }
}

/** Parses a Go duration or a number of days such as `7d`. */
function parseRetentionMs(text: string): number {
  const ms = parseDurationMs(text.replace(/^(\d+)d/, (_, days: string) => `${Number(days) * 24}h`))
  if (ms !== undefined && ms >= 0) return ms
  throw new UserError(`Invalid --address-retention ${JSON.stringify(text)}. Use a duration such as 7d or 12h, or 0.`)
}
