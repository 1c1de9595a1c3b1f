import fs from "node:fs"
import { returnUnusedMemory } from "../io/unused-memory.ts"
import type { AccessCheck } from "../kubernetes/client/access.ts"
import type { System } from "../supervision/system.ts"
import { UserError } from "../common/user-error.ts"
import type { Begun } from "./begin.ts"
import { actorsHandler, killHandler } from "./http/debug.ts"
import { healthHandler } from "./http/health.ts"
import { metricsHandler, openMetrics } from "./http/metrics-port.ts"
import { profilingAddress, startProfiling } from "./http/profiling.ts"
import { type Handler, serve } from "./http/serve.ts"
import type { Why } from "./signals.ts"

export interface Running {
  readonly begun: Begun
  readonly system: System
  readonly notReady: () => string | undefined | Promise<string | undefined>
  /** What `/readyz` says when it is; `ok` unless given. */
  readonly readyText?: () => string
  readonly metrics: () => Promise<string>
  /** Who may see them. */
  readonly access: AccessCheck
  /** More questions that the debug socket answers, and the health port for those on this host. */
  readonly handlers: readonly Handler[]
  /** Run before `handlers` on the health port, which every local user can reach. The debug socket is for its owner only. */
  readonly guards?: readonly Handler[]
  /** Those that change something: the debug socket alone. */
  readonly socketHandlers?: readonly Handler[]
  /** What is to be done before the actors stop: say good-bye to peers. */
  readonly beforeStop: () => Promise<void>
}

/** Opens the other ports, then runs until a signal or until the tree gives up; gives the exit code. */
export async function runUntilStopped(running: Running): Promise<number> {
  const { begun, system } = running
  const { log } = begun
  if (process.platform === "linux" && begun.simulation === undefined) returnUnusedMemory()
  try {
    openPorts(running)
    const why = await Promise.race([begun.signalled, gaveUp(system)])
    if (why.gaveUp) log.error("the tree of actors gave up", { op: "shutdown", error: why.reason })
    log.info("starting shutdown", { op: "shutdown", reason: why.reason })
    begun.answer([healthHandler(() => "it is shutting down")])
    if (!why.gaveUp) await running.beforeStop()
    return why.gaveUp ? 1 : 0
  } finally {
    // Simulated actors end with their host, and can no longer answer.
    if (begun.simulation === undefined) await system.stop()
  }
}

/** All of them are for those who watch. The work of the daemon has begun, and waits for none. */
function openPorts({ begun, system, ...running }: Running): void {
  const { flags, log, tls, ports } = begun
  const health = healthHandler(running.notReady, running.readyText)
  const about = [...running.handlers, actorsHandler(system)]
  const metrics = metricsHandler(running.metrics)
  begun.answer([health, ...[...(running.guards ?? []), ...about, metrics].map(localOnly)])

  const port = flags.number("port")
  if (port !== 0) {
    const certDirectory = flags.text("metrics-cert-dir")
    const { access } = running
    const options = { host: "0.0.0.0", port, certDirectory, settings: tls, access, metrics, log }
    const open = () => void ports.keepOpen("metrics", () => openMetrics(options))
    // A self-signed certificate takes a second process and an RSA key. Under a CPU limit, announcing goes first.
    if (certDirectory === "" && hasCpuLimit()) whenStarted(open)
    else open()
  }
  const socket = flags.text("debug-socket")
  if (socket !== "") {
    const changing = [...(running.socketHandlers ?? []), killHandler(system, flags.boolean("debug-kill"))]
    ports.keepOpen("debug", () => serve({ socket }, [health, ...about, metrics, ...changing]))
  }
  const profiled = flags.text("pprof-bind-address")
  if (profiled !== "") {
    const at = profilingAddress(profiled)
    if (!at.ok) throw new UserError(at.error)
    const profiling = startProfiling()
    ports.keepOpen("profiling", async () => serve(at.value, [(await profiling).handler]))
  }
}

/** Returns true if the cgroup of this process has a CPU quota. In a container, that cgroup is mounted as the root. */
function hasCpuLimit(): boolean {
  const read = (file: string) => (fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "")
  return ["cpu.max", "cpu/cpu.cfs_quota_us"].some((file) => /^\d/.test(read(`/sys/fs/cgroup/${file}`)))
}

const startCheckMs = 500
const maxStartMs = 20_000
/** A daemon that is starting uses more than this share of a core, even with a limit of 50m. */
const busyShare = 0.03

/** Calls `action` when this process is no longer busy with its start. */
function whenStarted(action: () => void): void {
  const before = process.cpuUsage()
  setTimeout(() => {
    const { user, system } = process.cpuUsage(before)
    if ((user + system) / 1000 > busyShare * startCheckMs && performance.now() < maxStartMs) whenStarted(action)
    else action()
  }, startCheckMs).unref()
}

/**
 * Who reaches our loopback address is on this host, or may forward ports to us. Nobody else learns the names of Services,
 * pools and peers.
 */
const localOnly =
  (handler: Handler): Handler =>
  (asked) =>
    asked.local ? handler(asked) : undefined

async function gaveUp(system: System): Promise<Why> {
  const exit = await system.exited
  return { reason: `${exit.path}: ${exit.error ?? exit.reason}`, gaveUp: true }
}
