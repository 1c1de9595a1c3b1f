import { keepHeapCompact } from "../io/small-heap.ts"
import { releaseUnusedMemory } from "../io/unused-memory.ts"
import type { AccessCheck } from "../kubernetes/client/connection/access.ts"
import type { ActorSystem } from "../supervision/system.ts"
import { UserError } from "../common/user-error.ts"
import type { DaemonContext } from "./context.ts"
import { createActorsHandler, createKillHandler, restrictToLocalClients } from "./http/debug.ts"
import { createHealthHandler } from "./http/health.ts"
import { createMetricsHandler, startMetricsServer } from "./http/metrics-port.ts"
import { parseProfilingAddress, startProfiling } from "./http/profiling.ts"
import { type HttpHandler, serveHttp } from "./http/serve.ts"
import type { ShutdownCause } from "./signals.ts"
import type { ApiClient } from "../kubernetes/client/connection/api-client.ts"
import { loadApiClient } from "../kubernetes/client/connection/load.ts"

/**
 * Creates the Kubernetes client from `--kubeconfig`.
 * @throws {UserError} if the kubeconfig is invalid.
 */
export async function connectToCluster({ flags }: DaemonContext): Promise<ApiClient> {
  const kubeconfig = flags.text("kubeconfig")
  const cluster = await loadApiClient(kubeconfig === "" ? {} : { kubeconfig })
  if (!cluster.ok) throw new UserError(`failed to create k8s client: ${cluster.error}`)
  return cluster.value
}

/** The options for running a daemon until shutdown. The controller and the speaker each supply their own. */
export interface DaemonRunOptions {
  readonly context: DaemonContext
  readonly system: ActorSystem
  /** Returns the reason why `/readyz` fails, or undefined if the daemon is ready. */
  readonly getNotReadyReason: () => string | undefined | Promise<string | undefined>
  /** Returns the response body of `/readyz` when the daemon is ready. Default: `ok`. */
  readonly getReadyText?: () => string
  readonly metrics: () => Promise<string>
  /** Authorizes requests to the metrics port. */
  readonly access: AccessCheck
  /** Authorizes requests to the health port that crash an actor. */
  readonly killGuard: HttpHandler
  /** HTTP handlers that are served on the debug Unix socket, and to loopback clients on the health port. */
  readonly handlers: readonly HttpHandler[]
  /** HTTP handlers that authorize debug requests on the health port, because any local user can connect to that port. */
  readonly guards?: readonly HttpHandler[]
  /** Handlers that change state. Only the debug socket serves them. */
  readonly socketHandlers?: readonly HttpHandler[]
  /** Runs the daemon's graceful shutdown steps, such as giving up leadership, before the actors stop. */
  readonly beforeStop: (cause: ShutdownCause) => Promise<void>
}

/**
 * Opens the daemon's metrics, debug and profiling ports. Then runs until a termination signal arrives or the actor system fails.
 * Returns the exit code.
 */
export async function runUntilStopped(options: DaemonRunOptions): Promise<number> {
  const { context, system } = options
  const { log } = context
  if (process.platform === "linux" && context.simulation === undefined) {
    keepHeapCompact()
    releaseUnusedMemory()
  }
  try {
    openPorts(options)
    const shutdown = await Promise.race([context.shutdownRequested, waitForFailure(system)])
    if (shutdown.hasFailed)
      log.error("the daemon is exiting because of an internal error from which it cannot recover", {
        op: "shutdown",
        error: shutdown.reason,
      })
    log.info("starting shutdown", { op: "shutdown", reason: shutdown.reason })
    context.setHealthHandlers([createHealthHandler(() => "the daemon is shutting down")])
    if (!shutdown.hasFailed) await options.beforeStop(shutdown)
    return shutdown.hasFailed ? 1 : 0
  } finally {
    // In a simulation, the actors die with their simulated host and cannot reply to a stop request.
    if (context.simulation === undefined) await system.stop()
  }
}

/** Opens the metrics, debug and profiling ports in the background. */
function openPorts({ context, system, ...daemon }: DaemonRunOptions): void {
  const { flags, log, tls, ports } = context
  const health = createHealthHandler(daemon.getNotReadyReason, daemon.getReadyText)
  const debugHandlers = [...daemon.handlers, createActorsHandler(system)]
  const metrics = createMetricsHandler(daemon.metrics)
  const createKill = (guard?: HttpHandler) => createKillHandler(system, flags.boolean("debug-kill"), guard)
  context.setHealthHandlers([
    health,
    ...[createKill(daemon.killGuard), ...(daemon.guards ?? []), ...debugHandlers, metrics].map(restrictToLocalClients),
  ])

  const port = flags.number("port")
  if (port !== 0) {
    const certDirectory = flags.text("metrics-cert-dir")
    const { access } = daemon
    const options = { host: "0.0.0.0", port, certDirectory, settings: tls, access, metrics, log }
    ports.keepOpen("metrics", () => startMetricsServer(options))
  }
  const socket = flags.text("debug-socket")
  if (socket !== "") {
    const mutatingHandlers = [...(daemon.socketHandlers ?? []), createKill()]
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
