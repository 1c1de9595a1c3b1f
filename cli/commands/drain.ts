import { setTimeout } from "node:timers/promises"
import type { DrainStatus } from "../../actors/announcer/drain-messages.ts"
import { UserError } from "../../common/user-error.ts"
import { askDrain } from "../../admin/connect/debug-client.ts"
import { exitCode } from "../../common/exit-code.ts"
import { complain, print } from "../../common/output.ts"
import { withCluster } from "../../admin/connect/cluster.ts"
import { type Daemon, type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import type { Output } from "../connect-options.ts"
import { describeDrain } from "../../admin/status/drain.ts"
import { timeoutMsOf, type Waiting } from "../waiting.ts"
import { taintForDrain } from "./drain-taint.ts"
import { isStructured, printStructured } from "../output.ts"

export interface DrainOptions extends DaemonOptions, Waiting {
  readonly undo?: boolean
  readonly force?: boolean
  readonly status?: boolean
  readonly output: Output
}

const pollMs = 100

/** Gives the exit code. */
export async function drainCommand(named: string | undefined, options: DrainOptions): Promise<number> {
  const timeoutMs = timeoutMsOf(options)
  if (named !== undefined && options.node !== undefined && named !== options.node)
    throw new UserError(`${named} and --node ${options.node}: one node at a time`)
  const node = named ?? options.node
  return withDaemons({ ...options, ...(node !== undefined && { node }) }, async ({ daemons, missing }) => {
    const [silent] = missing
    if (silent !== undefined && node !== undefined) throw new UserError(silent)
    if (options.status === true && node === undefined) return statusOfAll(daemons, missing, options.output)
    const speaker = onlySpeaker(daemons)
    const what = options.status === true ? "status" : options.undo === true ? "undo" : "drain"
    const begun = await ask(speaker, what, options)
    const isDone = ({ command, fault, done }: DrainStatus) =>
      what === "undo" ? !command && fault !== "drain-taint" : what === "status" || done
    const endMs = performance.now() + timeoutMs
    let status = begun
    while (options.wait === true && !isDone(status) && performance.now() < endMs) {
      await setTimeout(pollMs)
      status = await askDrain(speaker.at, "status", false)
    }
    // What is announced again is decided in this moment.
    const told = what === "undo" ? { ...status, services: [], routes: {} } : status
    if (isStructured(options.output)) printStructured(options.output, told)
    else print(describeDrain(told))
    if (options.wait !== true || isDone(status)) return exitCode.fine
    complain(`troupe: not done within ${options.timeout}; it goes on`)
    return exitCode.wrong
  })
}

/** Without a node: how it stands on each. One speaker alone is printed as if its node had been named. */
async function statusOfAll(daemons: readonly Daemon[], missing: readonly string[], output: Output): Promise<number> {
  const speakers = daemons.filter(({ component }) => component !== "controller")
  const all = await Promise.all(speakers.map(({ at }) => askDrain(at, "status", false)))
  if (isStructured(output)) printStructured(output, all.length === 1 ? all[0] : all)
  else print(all.map(describeDrain).join("\n"))
  for (const one of missing) complain(`troupe: ${one}`)
  return missing.length > 0 ? exitCode.unknown : exitCode.fine
}

/** A drain moves traffic: nothing is guessed. */
function onlySpeaker(daemons: readonly Daemon[]): Daemon {
  const speakers = daemons.filter(({ component }) => component !== "controller")
  const [only] = speakers
  if (only === undefined) throw new UserError("there is no speaker")
  if (speakers.length > 1) throw new UserError(`which node? There is ${speakers.map(({ name }) => name).join(", ")}`)
  return only
}

/**
 * By its debug socket a speaker takes the command itself. From afar the node gets a taint, which all speakers heed; the
 * speaker only says how it stands.
 */
async function ask(
  { name, at }: Daemon,
  what: "status" | "drain" | "undo",
  options: DrainOptions,
): Promise<DrainStatus> {
  const force = options.force === true
  if (what === "status" || typeof at === "string") return askDrain(at, what, force)
  if (!("connect" in at))
    throw new UserError("give --socket, the path that the speaker on this host has for --debug-socket, or a cluster")
  const before = await askDrain(at, "status", false)
  const alone = before.services.filter(({ alone, state }) => alone && state === "announced")
  if (what === "drain" && alone.length > 0 && !force) {
    const names = alone.slice(0, 5).map(({ service }) => service)
    const more = alone.length > names.length ? ` and ${alone.length - names.length} more` : ""
    throw new UserError(`nobody else would announce ${names.join(", ")}${more}; --force drains all the same`)
  }
  await withCluster(options, (cluster) => taintForDrain(cluster, name, what === "drain"))
  return askDrain(at, "status", false)
}
