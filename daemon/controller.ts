import type { ControllerFlags } from "./flags/daemon.ts"
import { type ControllerCommand, controllerActor } from "../actors/controller.ts"
import { deadNodesActor } from "../actors/dead-nodes/dead-nodes.ts"
import { createInitialPoolWriter } from "../kubernetes/client/writers/initial-pool.ts"
import { systemTime } from "../kubernetes/client/connection/time.ts"
import { createClusterApi } from "../kubernetes/client/cluster-api.ts"
import { createRealEnvironment } from "../supervision/real-environment.ts"
import { startActorSystem } from "../supervision/system.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { UserError } from "../common/user-error.ts"
import type { DaemonContext } from "./context.ts"
import { createControllerEndpoints } from "./controller-endpoints.ts"
import { startHistory } from "./history.ts"
import { ensureGossipKey } from "./gossip-key.ts"
import { readDeadNodeOptions } from "./dead-nodes.ts"
import { restrictStore, restrictToLeader, createLeadership, type Leadership } from "./leadership.ts"
import { runUntilStopped, connectToCluster, type Daemon } from "./run.ts"
import { startWebhooks, readWebhookMode } from "./webhooks.ts"
import { parseDurationMs } from "../common/duration.ts"
import { retentionConfigMap } from "../config/address-records.ts"
import { openConfigMapStore } from "../kubernetes/client/writers/config-map-store.ts"
import { parseApiIp } from "./flags/api-address.ts"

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

  const ownApiAddress = parseApiIp(flags.text("api-server-address"))

  const cluster = await connectToCluster(context)
  const gossipKey = ensureGossipKey(cluster, context)
  const api = createClusterApi(cluster, { namespace, podName: flags.text("pod-name"), ownApiAddress, log })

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
  const daemon = { context, system, cluster, api, history }

  const isAllocator = mode !== "onlywebhook"
  let isSynced = false
  const leadership = createLeadership(cluster, context, () => isSynced)
  const checkConnection = () => {
    api.checkConnection()
    setTimeout(checkConnection, apiHealthCheckMs[leadership.role()]).unref()
  }
  checkConnection()

  const initialPool = configureInitialPool(daemon, flags, leadership)
  if (isAllocator) {
    // Standby controllers watch too, so that their cache is already filled when they become the leader.
    const synced = new Promise<void>((resolve) => {
      api.watch({ services: true, configuration: true }, { synced: resolve })
    }).then(() => (isSynced = true))
    system.spawn({
      id: "dead-nodes",
      actor: deadNodesActor,
      config: { api, ...deadNodes, isLeader: leadership.isLeading },
    })
    const controller = spawnController(daemon, flags, leadership, retentionMs)

    const beginWork = async () => {
      // The first list may be older than the predecessor's last write. The allocator lists again only after it has ended.
      if (leadership.term() > 0) await synced
      await initialPool?.ensure()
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
      ? (await import("./pool-keeper.ts")).startPoolKeeper(daemon, flags.text("lb-class"), leadership)
      : undefined
  // A webhook-only controller still creates its ConfigurationState status object, but reports no validation result in it.
  if (!isAllocator) api.keepConfigurationState()

  const webhooks = startWebhooks(mode, cluster, context)
  const endpoints = createControllerEndpoints(daemon, {
    isAllocator,
    leadership,
    webhooks,
    exportSourceMetrics,
    isSynced: () => isSynced,
    isCreatingPool: () => initialPool?.isCreating() === true,
  })

  try {
    return await runUntilStopped(daemon, endpoints, async () => {
      await leadership.stop()
      await history.recordShutdown()
      await webhooks?.drain()
    })
  } finally {
    gossipKey.stop()
    await Promise.all([initialPool?.stop(), leadership.stop()])
    await webhooks?.stop()
    await api.stop()
    await cluster.close()
  }
}

/** Returns the writer of the pool that `--initial-addresses` asks for, if any. */
function configureInitialPool({ context, cluster, api }: Daemon, flags: ControllerFlags, leadership: Leadership) {
  const { log, namespace } = context
  const addresses = flags.text("initial-addresses")
  if (addresses === "") return undefined

  return createInitialPoolWriter({
    cluster,
    namespace,
    addresses,
    hasSources: flags.boolean("address-sources"),
    mayWrite: leadership.mayWrite,
    reportError: (error) => api.reportValuesError(error),
    log,
    time: systemTime,
  })
}

/** Starts the actor that assigns addresses while this controller is the leader. */
function spawnController(
  { context, system, cluster, api, history }: Daemon,
  flags: ControllerFlags,
  leadership: Leadership,
  retentionMs: number,
) {
  const { log, namespace } = context
  const retention = {
    durationMs: retentionMs,
    store: restrictStore(openConfigMapStore(cluster, namespace, retentionConfigMap, log), leadership.maySave),
  }

  let allocatorStarts = 0
  return system.spawn({
    id: "controller",
    actor: controllerActor,
    config: omitUndefined({
      api: restrictToLeader(api, leadership),
      renewLease: leadership.renew,
      namespace,
      isLeader: () => leadership.role() === "leader",
      hasPredecessor: () => allocatorStarts++ > 0 || leadership.term() > 0,
      history: history.ref,
      retention,
      loadBalancerClass: flags.text("lb-class") || undefined,
    }),
  })
}

/** Parses a Go duration or a number of days such as `7d`. */
function parseRetentionMs(text: string): number {
  const ms = parseDurationMs(text.replace(/^(\d+)d/, (_, days: string) => `${Number(days) * 24}h`))
  if (ms !== undefined && ms >= 0) return ms
  throw new UserError(`Invalid --address-retention ${JSON.stringify(text)}. Use a duration such as 7d or 12h, or 0.`)
}
