import { merge, type Told } from "../../actors/history/merge.ts"
import { momentAt } from "../../actors/history/moment.ts"
import { parseIp } from "../../protocols/ip.ts"
import { UserError } from "../../common/user-error.ts"
import { exitCode } from "../../common/exit-code.ts"
import { addressesToo, askAll, type Histories, ofService } from "../../admin/history.ts"
import { follow } from "../history/follow.ts"
import { describeMoment, describeTold } from "../history/text.ts"
import { momentMs, sinceMs, timeText } from "../history/time.ts"
import { complain, print, printJson } from "../../common/output.ts"
import { type Daemon, type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import type { Output } from "../connect-options.ts"

export interface HistoryOptions extends DaemonOptions {
  readonly since: string
  readonly at?: string
  readonly follow?: boolean
  readonly output: Output
}

/** Gives the exit code. */
export function historyCommand(name: string | undefined, options: HistoryOptions): Promise<number> {
  if (options.at !== undefined && options.follow === true) throw new UserError("--at beside --follow: give one of them")
  const atMs = options.at === undefined ? undefined : momentMs("--at", options.at)
  const fromMs = sinceMs(options.since, Date.now())
  return withDaemons(options, async ({ daemons, missing }) => {
    if (daemons.length + missing.length === 0) throw new UserError("there is no controller and no speaker")
    // To know who announced what at a moment takes everything that began before.
    const { told, heard, silent, about } = await askAbout(name, daemons, atMs === undefined ? { sinceMs: fromMs } : {})
    if (atMs !== undefined) showMoment(told, atMs, heard, options.output)
    else if (options.output === "json" && options.follow !== true) printJson(told)
    else if (options.output === "json") for (const entry of told) print(JSON.stringify(entry))
    else if (told.length > 0) print(describeTold(told))
    else complain(`nothing happened${name === undefined ? "" : ` to ${name}`} since ${timeText(fromMs)}`)
    for (const one of [...missing, ...silent]) complain(`troupe: ${one}`)
    if (options.follow === true) await follow(heard, about, options.output)
    return missing.length + silent.length > 0 ? exitCode.unknown : exitCode.fine
  })
}

interface Answers extends Histories {
  readonly told: readonly Told[]
  /** The names that were asked about in the end. */
  readonly about: readonly string[]
}

async function askAbout(
  name: string | undefined,
  daemons: readonly Daemon[],
  since: { readonly sinceMs?: number },
): Promise<Answers> {
  const about = name === undefined ? [] : [parseIp(name) ?? name]
  const first = await askAll(daemons, { about, ...since })
  const told = merge(first.heard)
  if (name === undefined) return { ...first, told, about }
  const more = addressesToo(name, told)
  if (more.length === 1) return { ...first, told, about }
  const second = await askAll(daemons, { about: more, ...since })
  return { ...second, told: ofService(name, merge(second.heard)), about: more }
}

function showMoment(told: readonly Told[], atMs: number, heard: Histories["heard"], output: Output): void {
  const moment = momentAt(told, atMs)
  const unsure = heard.filter(({ history: { completeSinceMs = 0 } }) => completeSinceMs > atMs)
  for (const { history } of unsure)
    complain(`troupe: ${history.name} remembers everything only since ${timeText(history.completeSinceMs ?? 0)}`)
  if (output === "json") printJson({ ...moment, addresses: Object.fromEntries(moment.addresses) })
  else print(describeMoment(moment))
}
