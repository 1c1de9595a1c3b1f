import { createAccessCheck } from "../kubernetes/client/connection/access.ts"
import { chaosAccount } from "../kubernetes/client/connection/debug-token.ts"
import type { ActorSystem } from "../supervision/system.ts"
import { UserError } from "../common/user-error.ts"
import type { DaemonContext } from "./context.ts"
import type { DaemonHistory } from "./history.ts"
import { createActorsHandler, createKillHandler, restrictToLocalClients } from "./http/debug.ts"
import { requireToken } from "./http/debug-access.ts"
import { createHealthHandler } from "./http/health.ts"
import { createMetricsHandler, startMetricsServer } from "./http/metrics-port.ts"
import { parseProfilingAddress, startProfiling } from "./http/profiling.ts"
import { type HttpHandler, serveHttp } from "./http/serve.ts"
import type { MetricsExporter } from "./metrics/exporter.ts"
import { exportCommonMetrics, exportEventMetrics } from "./metrics/metrics.ts"
import { type ScrapeCache, scrape } from "./metrics/prometheus-text.ts"
import type { ShutdownCause } from "./signals.ts"
import type { KubernetesClusterApi } from "../kubernetes/client/cluster-api.ts"
import type { ApiClient } from "../kubernetes/client/connection/api-client.ts"
import { type LoadOptions, loadApiClient } from "../kubernetes/client/connection/load.ts"

/**
 * Creates the Kubernetes client from `--kubeconfig`.
 * @throws {UserError} if the kubeconfig is invalid.
 */
export async function connectToCluster(
  { flags }: DaemonContext,
  options: Pick<LoadOptions, "adapt"> = {},
): Promise<ApiClient> {
  const kubeconfig = flags.text("kubeconfig")
  const cluster = await loadApiClient(kubeconfig === "" ? options : { ...options, kubeconfig })
  if (!cluster.ok) throw new UserError(`failed to create k8s client: ${cluster.error}`)
  return cluster.value
}

/** The parts that both the controller and the speaker have. */
export interface Daemon {
  readonly context: DaemonContext
  readonly system: ActorSystem
  readonly cluster: ApiClient
  readonly api: KubernetesClusterApi
  readonly history: DaemonHistory
}

/** What the controller or the speaker serves over HTTP, in addition to what both do. */
export interface Endpoints {
  /** Returns the reason why `/readyz` fails, or undefined if the daemon is ready. */
  readonly getNotReadyReason: () => string | undefined | Promise<string | undefined>
  /** Returns the response body of `/readyz` when the daemon is ready. Default: `ok`. */
  readonly getReadyText?: () => string
  readonly exportMetrics: (to: MetricsExporter) => Promise<void>
  /** HTTP handlers that are served on the debug Unix socket, and to loopback clients on the health port. */
  readonly handlers: readonly HttpHandler[]
  /** HTTP handlers that authorize debug requests on the health port, because any local user can connect to that port. */
  readonly guards?: readonly HttpHandler[]
  /** Handlers that change state. Only the debug socket serves them. */
  readonly socketHandlers?: readonly HttpHandler[]
}

/**
 * Opens the daemon's metrics, debug and profiling ports. Then runs until a termination signal arrives or the actor system fails.
 * `beforeStop` runs the steps of a graceful shutdown, before the actors stop. Returns the exit code.
 */
export async function runUntilStopped(
  daemon: Daemon,
  endpoints: Endpoints,
  beforeStop: (cause: ShutdownCause) => Promise<void>,
): Promise<number> {
  const { context, system } = daemon
  const { log } = context
  try {
    openPorts(daemon, endpoints)
    const shutdown = await Promise.race([context.shutdownRequested, waitForFailure(system)])
    if (shutdown.hasFailed)
      log.error("the daemon is exiting because of an internal error from which it cannot recover", {
        op: "shutdown",
        error: shutdown.reason,
      })
    log.info("starting shutdown", { op: "shutdown", reason: shutdown.reason })
    context.setHealthHandlers([createHealthHandler(() => "the daemon is shutting down")])
    if (!shutdown.hasFailed) await beforeStop(shutdown)
    return shutdown.hasFailed ? 1 : 0
  } finally {
    await system.stop()
  }
}

/** Opens the metrics, debug and profiling ports in the background. */
function openPorts({ context, system, cluster, api, history }: Daemon, endpoints: Endpoints): void {
  const { flags, log, tls, ports } = context
  const health = createHealthHandler(endpoints.getNotReadyReason, endpoints.getReadyText)
  const debugHandlers = [...endpoints.handlers, history.handler, createActorsHandler(system)]
  const scrapeCache: ScrapeCache = {}
  const metrics = createMetricsHandler(() =>
    scrape(async (to) => {
      exportCommonMetrics(to, system, cluster)
      exportEventMetrics(to, api.eventCounts())
      ports.exportMetrics(to)
      await history.exportMetrics(to)
      await endpoints.exportMetrics(to)
    }, scrapeCache),
  )
  const killGuard = requireToken(cluster, context.namespace, chaosAccount)
  const createKill = (guard?: HttpHandler) => createKillHandler(system, flags.boolean("debug-kill"), guard)
  context.setHealthHandlers([
    health,
    ...[createKill(killGuard), ...(endpoints.guards ?? []), ...debugHandlers, metrics].map(restrictToLocalClients),
  ])

  const port = flags.number("port")
  if (port !== 0) {
    const certDirectory = flags.text("metrics-cert-dir")
    const access = createAccessCheck({ cluster, nonResourceURL: "/metrics" })
    const options = { host: "0.0.0.0", port, certDirectory, settings: tls, access, metrics, log }
    ports.keepOpen("metrics", () => startMetricsServer(options))
  }
  const socket = flags.text("debug-socket")
  if (socket !== "") {
    const mutatingHandlers = [...(endpoints.socketHandlers ?? []), createKill()]
    ports.keepOpen("debug", () => serveHttp({ socket }, [health, ...debugHandlers, metrics, ...mutatingHandlers]))
  }
  const pprofAddress = flags.text("pprof-bind-address")
  if (pprofAddress !== "") {
    const at = parseProfilingAddress(pprofAddress)
    if (!at.ok) throw new UserError(at.error)
    const profiling = startProfiling()
    ports.keepOpen("profiling", async () => serveHttp(at.value, [(await profiling).handler]))
  }
}

async function waitForFailure(system: ActorSystem): Promise<ShutdownCause> {
  const exit = await system.exited
  return { reason: `${exit.path}: ${exit.error ?? exit.reason}`, hasFailed: true }
}
