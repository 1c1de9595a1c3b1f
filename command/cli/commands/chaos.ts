import { randomInt } from "node:crypto"
import fs from "node:fs"
import { trafficInNamespace } from "../../admin/chaos/namespace.ts"
import { listTargets, runChaos } from "../../admin/chaos/run.ts"
import type { KillScope } from "../../admin/chaos/schedule.ts"
import { formatTarget, startTraffic, type Target, type TrafficStarter } from "../../admin/chaos/traffic.ts"
import { formatChaos, formatKill, judgeChaos } from "../../admin/chaos/verdict.ts"
import { selectCluster, withCluster } from "../../admin/connect/cluster.ts"
import { type DaemonOptions, findDaemons } from "../../admin/connect/daemons.ts"
import { getLabNamespace } from "../../admin/connect/local-labs.ts"
import { fetchServices } from "../../admin/connect/select-services.ts"
import { parseCommandTarget } from "../../admin/connect/target.ts"
import { parseDurationMs } from "../../../common/duration.ts"
import { print, printError } from "../../../common/output.ts"
import { UserError } from "../../../common/user-error.ts"
import { chaosAccount } from "../../../kubernetes/client/connection/debug-token.ts"
import type { OutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printStructured } from "../output.ts"

interface CommandOptions extends DaemonOptions {
  readonly namespace?: string
  readonly port?: string
  readonly duration: string
  readonly interval: string
  readonly seed?: string
  readonly kill: KillScope
  readonly output: OutputFormat
}

/**
 * Runs `troupe chaos` and returns the exit code.
 * @throws {UserError} if an option is invalid, or the test cannot start.
 */
export async function runChaosCommand(services: readonly string[], options: CommandOptions): Promise<number> {
  const durationMs = parseDuration("--duration", options.duration)
  const intervalMs = parseDuration("--interval", options.interval)
  const seed = options.seed === undefined ? randomInt(1_000_000) : parseInteger("--seed", options.seed, 2 ** 31 - 1)
  const port = options.port === undefined ? undefined : parseInteger("--port", options.port, 65_535)

  const selection = await selectCluster(options)
  return withCluster(options, async (cluster) => {
    const targets = new Map<string, Target>()
    for (const word of services)
      for (const service of await fetchServices(cluster, parseCommandTarget([word], ["service"]).name ?? word, options))
        for (const target of listTargets(service, port)) targets.set(formatTarget(target), target)

    const { daemons, missing } = await findDaemons(cluster, selection, { ...options, account: chaosAccount })
    if (missing.length > 0) throw new UserError(`Nothing was killed, because Troupe is not healthy. ${missing[0]}.`)

    // Only the first Ctrl-C is caught, so that a second one ends the wait for the recovery.
    const stop = new AbortController()
    process.once("SIGINT", () => stop.abort())
    printError(`Killing actors for ${options.duration} with --seed ${seed}`)
    const run = await runChaos({
      cluster,
      daemons,
      targets: [...targets.values()],
      startTraffic: selectClient(options.lab ?? selection.lab),
      seed,
      durationMs,
      intervalMs,
      scope: options.kill,
      onKill: (kill, startMs) => printError(formatKill(kill, startMs)),
      stopped: stop.signal,
    })

    const verdict = judgeChaos(run)
    if (isStructuredOutput(options.output)) printStructured(options.output, { ...verdict, ...run })
    else print(`\n${formatChaos(run, verdict)}`)
    return verdict.exitCode
  })
}

/** The addresses of a lab are reachable only from its own client. */
function selectClient(lab: string | undefined): TrafficStarter {
  if (lab === undefined) return startTraffic
  const namespace = getLabNamespace(lab, "client")
  if (process.getuid?.() !== 0 || !fs.existsSync(`/run/netns/${namespace}`))
    throw new UserError(
      "Only root can send requests into a lab, and only if root started it. Use: troupe lab --script chaos",
    )
  return trafficInNamespace(namespace)
}

function parseDuration(flag: string, text: string): number {
  const ms = parseDurationMs(text) ?? 0
  if (ms < 100 || ms > 3_600_000) throw new UserError(`${flag} ${text}: expected a duration from 100ms to 1h`)
  return ms
}

function parseInteger(flag: string, text: string, max: number): number {
  if (!/^\d+$/.test(text) || Number(text) > max)
    throw new UserError(`${flag} ${text}: expected a number from 0 to ${max}`)
  return Number(text)
}
