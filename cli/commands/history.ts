import { mergeHistories, type SourcedEntry } from "../../actors/history/merge.ts"
import { reconstructState } from "../../actors/history/historical-state.ts"
import { parseIp } from "../../protocols/ip.ts"
import { UserError } from "../../common/user-error.ts"
import { exitCode } from "../../common/exit-code.ts"
import { addressesToo, askAll, type Histories, ofService } from "../../admin/history.ts"
import { follow } from "../history/follow.ts"
import { describeMoment, describeTold } from "../history/text.ts"
import { momentMs, sinceMs, timeText } from "../history/time.ts"
import { complain, print } from "../../common/output.ts"
import { type Daemon, type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import type { Output } from "../connect-options.ts"
import { isStructured, printStreamItem, printStructured } from "../output.ts"
import { withCluster } from "../../admin/connect/cluster.ts"
import type { Target } from "../../admin/connect/target.ts"
import { fetchServices, type ServiceScope, serviceKeyOf } from "../../admin/connect/select-services.ts"
import { serviceNamed } from "../../admin/connect/service-name.ts"

export interface HistoryOptions extends DaemonOptions, ServiceScope {
  readonly since: string
  readonly at?: string
  readonly follow?: boolean
  readonly output: Output
}

/** Gives the exit code. */
export async function historyCommand(target: Target, options: HistoryOptions): Promise<number> {
  if (options.at !== undefined && options.follow === true) throw new UserError("--at beside --follow: give one of them")
  const atMs = options.at === undefined ? undefined : momentMs("--at", options.at)
  const fromMs = sinceMs(options.since, Date.now())
  const { name } = target
  const names = await namesOf(target, options)
  return withDaemons(options, async ({ daemons, missing }) => {
    if (daemons.length + missing.length === 0) throw new UserError("there is no controller and no speaker")
    // To know who announced what at a moment takes everything that began before.
    const { told, heard, silent, about } = await askAbout(names, daemons, atMs === undefined ? { sinceMs: fromMs } : {})
    if (atMs !== undefined) showMoment(told, atMs, heard, options.output)
    else if (isStructured(options.output) && options.follow !== true) printStructured(options.output, told)
    else if (isStructured(options.output)) for (const entry of told) printStreamItem(options.output, entry)
    else if (told.length > 0) print(describeTold(told))
    else complain(`nothing happened${name === undefined ? "" : ` to ${name}`} since ${timeText(fromMs)}`)
    for (const one of [...missing, ...silent]) complain(`troupe: ${one}`)
    if (options.follow === true) await follow(heard, about, options.output)
    return missing.length + silent.length > 0 ? exitCode.unknown : exitCode.fine
  })
}

/** Returns the names to search for. An empty list means everything. */
async function namesOf({ type = "service", name }: Target, options: HistoryOptions): Promise<readonly string[]> {
  const { namespace, selector } = options
  if (name !== undefined && selector === undefined) {
    const isScoped = type === "service" && namespace !== undefined
    return [parseIp(name) ?? (isScoped ? serviceNamed(name, namespace)(namespace) : name)]
  }
  if (namespace === undefined && selector === undefined) return []
  const services = await withCluster(options, (cluster) => fetchServices(cluster, name, options))
  if (services.length === 0) throw new UserError("No LoadBalancer Service matches -n and -l.")
  return services.map(serviceKeyOf)
}

interface Answers extends Histories {
  readonly told: readonly SourcedEntry[]
  /** The names that were asked about in the end. */
  readonly about: readonly string[]
}

async function askAbout(
  about: readonly string[],
  daemons: readonly Daemon[],
  since: { readonly sinceMs?: number },
): Promise<Answers> {
  const first = await askAll(daemons, { about, ...since })
  const told = mergeHistories(first.heard)
  const more = [...new Set(about.flatMap((name) => addressesToo(name, told)))]
  if (more.length === about.length) return { ...first, told, about }
  const second = await askAll(daemons, { about: more, ...since })
  const all = mergeHistories(second.heard)
  const relevant = new Set(about.flatMap((name) => ofService(name, all)))
  return { ...second, told: all.filter((entry) => relevant.has(entry)), about: more }
}

function showMoment(told: readonly SourcedEntry[], atMs: number, heard: Histories["heard"], output: Output): void {
  const moment = reconstructState(told, atMs)
  const unsure = heard.filter(({ history: { completeSinceMs = 0 } }) => completeSinceMs > atMs)
  for (const { history } of unsure)
    complain(`troupe: ${history.name} remembers everything only since ${timeText(history.completeSinceMs ?? 0)}`)
  if (isStructured(output)) printStructured(output, { ...moment, addresses: Object.fromEntries(moment.addresses) })
  else print(describeMoment(moment))
}
