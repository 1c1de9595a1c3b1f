import { type CheckOutcome, summarizeChecks } from "../../../diagnosis/summary.ts"
import { formatList, pluralize, toSentence } from "../../../diagnosis/text.ts"
import { formatTable } from "../table.ts"
import type { Kill } from "./schedule.ts"
import { formatTarget, type TrafficReport } from "./traffic.ts"

/** A kill that was attempted. `absent` means that the actor was not running, usually because of an earlier kill. */
export interface KillRecord extends Kill {
  /** Unix milliseconds. */
  readonly atMs: number
  readonly outcome: "killed" | "absent" | "error"
  readonly error?: string
}

/** What happened during one run of `troupe chaos`. */
export interface ChaosRun {
  readonly seed: number
  /** When the first kill was due, in Unix milliseconds. */
  readonly startMs: number
  readonly kills: readonly KillRecord[]
  readonly traffic: readonly TrafficReport[]
  /** The Services that had other addresses at some time, as `namespace/name`. */
  readonly changedServices: readonly string[]
  /** The BGP sessions that were established at the start. A session that `restarted` is established again. */
  readonly sessions: readonly {
    readonly node: string
    readonly peer: string
    readonly outcome: "kept" | "restarted" | "lost"
  }[]
  /** The daemons, and the actors as `DAEMON:PATH`, that did not run at the end. */
  readonly unrecovered: readonly string[]
  /** The reason why the Services could not be read at the end. */
  readonly servicesError?: string
}

/** `reasons` is empty if the result is `passed`. */
export interface ChaosVerdict {
  readonly result: "passed" | "failed" | "unknown"
  readonly reasons: readonly string[]
  readonly exitCode: number
}

/** A run passes if an actor was killed, no client noticed, no address changed, and everything came back. */
export function judgeChaos(run: ChaosRun): ChaosVerdict {
  const { kills, traffic, changedServices, sessions, unrecovered, servicesError } = run
  const lost = sessions.flatMap(({ node, peer, outcome }) => (outcome === "lost" ? `${node} to ${peer}` : []))
  const failed: readonly (string | false)[] = [
    ...traffic.flatMap(({ failed, broken = 0, ...target }) => [
      failed > 0 && `${pluralize(failed, "request")} to ${formatTarget(target)} failed`,
      broken > 0 && `${pluralize(broken, "connection")} to ${formatTarget(target)} broke`,
    ]),
    changedServices.length > 0 && `the addresses of ${formatList(changedServices)} changed`,
    lost.length > 0 && `the BGP session did not come back: ${formatList(lost)}`,
    unrecovered.length > 0 && `${formatList(unrecovered)} did not come back`,
  ]

  const unknown: readonly (string | false)[] = [
    ...kills.map(({ daemon, error }) => error !== undefined && `cannot kill an actor of ${daemon}: ${error}`),
    !kills.some(({ outcome }) => outcome === "killed") && "no actor was killed",
    servicesError ?? false,
  ]

  const toChecks = (result: CheckOutcome["result"], messages: readonly (string | false)[]) =>
    messages.flatMap((message) => (message === false ? [] : { result, message }))
  const summary = summarizeChecks([
    { result: "passed", message: "the run ended" },
    ...toChecks("failed", failed),
    ...toChecks("unknown", unknown),
  ])
  const result = ({ works: "passed", broken: "failed", unknown: "unknown" } as const)[summary.state]
  return { result, reasons: [...summary.failed, ...summary.unknown], exitCode: summary.exitCode }
}

const formatSeconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`

/** Formats a kill as a line of progress. */
export function formatKill({ atMs, daemon, path, outcome }: KillRecord, startMs: number): string {
  const verb = { killed: "killed ", absent: "skipped", error: "FAILED " }[outcome]
  return `${formatSeconds(atMs - startMs).padStart(9)}  ${verb}  ${daemon}:${path}`
}

/** Formats the figures and the verdict of a run. */
export function formatChaos(run: ChaosRun, { result, reasons }: ChaosVerdict): string {
  const { traffic, sessions, startMs } = run
  const killed = run.kills.filter(({ outcome }) => outcome === "killed")
  const kinds = [...Map.groupBy(killed, ({ kind }) => kind)].toSorted(([, a], [, b]) => b.length - a.length)
  const countSessions = (wanted: string) => sessions.filter(({ outcome }) => outcome === wanted).length
  const firstFailures = traffic.flatMap(({ failures: [first], ...target }) =>
    first === undefined
      ? []
      : `First failure at ${formatTarget(target)}, after ${formatSeconds(first.atMs - startMs)}: ${first.error}`,
  )

  return [
    formatTable([["KIND", "KILLS"], ...kinds.map(([kind, all]) => [kind, String(all.length)])]),
    "",
    formatTable([
      ["ADDRESS", "REQUESTS", "FAILED", "BROKEN CONNECTIONS", "LONGEST GAP"],
      ...traffic.map((report) => [
        formatTarget(report),
        String(report.requests),
        String(report.failed),
        String(report.broken ?? "none was open"),
        formatSeconds(report.longestGapMs),
      ]),
    ]),
    ...firstFailures,
    "",
    `Services with changed addresses: ${run.changedServices.length}`,
    `BGP sessions: ${countSessions("kept")} kept, ${countSessions("restarted")} restarted, ${countSessions("lost")} lost`,
    "",
    `${result.toUpperCase()}: ${pluralize(killed.length, "kill")} with --seed ${run.seed}`,
    ...reasons.map((reason) => `  ${toSentence(reason)}`),
  ].join("\n")
}
