import type { SpeakerStatus, SpeakerStatusQuery } from "../../actors/announcer/messages.ts"
import { bgpSessionStateCollection } from "../../kubernetes/client/collections.ts"
import { UserError } from "../../common/user-error.ts"
import { fetchBgpRoutes } from "../../admin/connect/debug-client.ts"
import { exitCode } from "../../common/exit-code.ts"
import { listApiCollectionOrThrow } from "../../admin/manifests/cluster.ts"
import { printError, print } from "../../common/output.ts"
import { selectKubeconfigOrRunningTestLab, withClusterClient } from "../../admin/connect/cluster.ts"
import {
  type DaemonSelectionOptions,
  areAllControllersAndSpeakersSelected,
  withSelectedDaemons,
} from "../../admin/connect/daemons.ts"
import { isStructuredOutput, printJsonOrYaml } from "../output.ts"
import type { CliOutputFormat } from "../connect-options.ts"
import {
  describeBgpSession,
  describeBgpSessions,
  listSpeakerBgpSessions,
  type SpeakerBgpSession,
} from "../../admin/status/bgp.ts"
import { describeLayer2Status, describeSpeakerStatus } from "../../admin/status/layer2.ts"
import { listLayer2LeaderAndStandbys } from "../../diagnosis/steps/unannounced/reasons.ts"
import { formatSpeakerTable, describeHealthCheckSummary } from "../../admin/status/speakers.ts"
import {
  describeBgpSessionStates,
  isBgpSessionEstablished,
  parseBgpSessionState,
} from "../../admin/status/session-states.ts"
import { gatherClusterState } from "../../admin/diagnose/gather.ts"
import { checkSpeakerHealth } from "../../admin/status/checks.ts"
import { checkClusterHealth } from "../../admin/status/cluster.ts"
import { readSpeakerStatuses, type SpeakerStatusesAndErrors } from "../../admin/status/read.ts"
import { type DiagnosticCheckOutcome, summarizeDiagnosticChecks } from "../../diagnosis/summary.ts"
import { repeatCheckUntilOk, type WaitAndTimeoutCliOptions } from "../waiting.ts"

export interface StatusCommandOptions extends DaemonSelectionOptions, WaitAndTimeoutCliOptions {
  readonly output: CliOutputFormat
}

interface Report {
  readonly statuses: readonly SpeakerStatus[]
  readonly checks: readonly DiagnosticCheckOutcome[]
  /** The summary line to print if all checks pass. It says what was checked. */
  readonly healthyMessage: string
}

const readOnlyHint = "\n`troupe get` and `troupe status bgp --objects` work without port forwarding."

/** Calls `use` with the statuses of the selected speakers, and an error message for each one that did not respond. */
const withSpeakers = <T>(
  options: StatusCommandOptions,
  use: (answers: SpeakerStatusesAndErrors["answers"], errors: readonly string[]) => T | Promise<T>,
  query?: SpeakerStatusQuery,
): Promise<T> =>
  withSelectedDaemons(options, async ({ daemons, missing }) => {
    const speakers = daemons.filter(({ component }) => component !== "controller")
    if (speakers.length + missing.length === 0) throw new UserError("No speaker found.")
    const { answers, silent } = await readSpeakerStatuses(speakers, () => query)
    const errors = [...missing, ...silent.values()]
    if (answers.length === 0)
      throw new UserError(errors.join("\ntroupe: ") + (errors.join().includes("pods/portforward") ? readOnlyHint : ""))
    return use(answers, errors)
  })

const readSpeakerReport = (options: StatusCommandOptions): Promise<Report> =>
  withSpeakers(options, (answers, errors) => {
    const statuses = answers.map(({ status }) => status)
    return {
      statuses,
      checks: checkSpeakerHealth(statuses, errors),
      healthyMessage: "No problems found in this speaker. The rest of the cluster was not checked.",
    }
  })

async function readClusterReport(options: StatusCommandOptions): Promise<Report> {
  const selection = await selectKubeconfigOrRunningTestLab(options)
  try {
    const gathered = await withClusterClient(options, (cluster) =>
      gatherClusterState(cluster, selection, { installNamespace: options.troupeNamespace ?? "metallb-system" }),
    )
    if (gathered.speakers.length === 0) throw new UserError(gathered.unreachable ?? "No speaker found.")
    return { statuses: gathered.statuses, ...checkClusterHealth(gathered) }
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    // Reading the cluster's state failed. Fall back to checking only the speakers, which may still be reachable.
    const report = await readSpeakerReport(options)
    const message = `the state of the Services, the controller and the configuration is unknown: ${thrown.message}`
    return { ...report, checks: [...report.checks, { result: "unknown", message }] }
  }
}

/** Implements `--wait`. Errors do not end the wait, because the daemons may still be starting. */
async function waitUntilHealthy(
  options: StatusCommandOptions,
  read: (options: StatusCommandOptions) => Promise<Report>,
): Promise<void> {
  async function isHealthy(): Promise<boolean> {
    try {
      return summarizeDiagnosticChecks((await read(options)).checks).state === "works"
    } catch (thrown) {
      if (thrown instanceof UserError) return false
      throw thrown
    }
  }
  if (options.wait === true) await repeatCheckUntilOk(options, isHealthy, Boolean)
}

/**
 * Runs `troupe status` and returns the exit code.
 * @throws {UserError} if no speaker responds.
 */
export async function runStatusCommand(options: StatusCommandOptions): Promise<number> {
  const read = (await areAllControllersAndSpeakersSelected(options)) ? readClusterReport : readSpeakerReport
  await waitUntilHealthy(options, read)
  const { statuses, checks, healthyMessage } = await read(options)
  const summary = summarizeDiagnosticChecks(checks)
  if (isStructuredOutput(options.output)) {
    const withoutServices = statuses.map((status) => ({ ...status, services: [] }))
    printJsonOrYaml(options.output, withoutServices)
    if (summary.state !== "works") printError(describeHealthCheckSummary(summary, healthyMessage))
  } else {
    const details =
      statuses.length > 1 && options.output !== "wide"
        ? [formatSpeakerTable(statuses)]
        : statuses.map(describeSpeakerStatus)
    print([describeHealthCheckSummary(summary, healthyMessage), ...details].join("\n\n"))
  }
  return summary.exitCode
}

/**
 * Runs a `troupe status` subcommand. `show` prints the speakers' statuses and returns the results of its health checks.
 * Returns an exit code that reflects those results and any speakers that could not be queried.
 */
async function showSpeakers(
  options: StatusCommandOptions,
  show: (
    answers: SpeakerStatusesAndErrors["answers"],
  ) => Promise<readonly DiagnosticCheckOutcome[]> | readonly DiagnosticCheckOutcome[],
  query?: SpeakerStatusQuery,
): Promise<number> {
  await waitUntilHealthy(options, readSpeakerReport)
  return withSpeakers(
    options,
    async (answers, errors) => {
      const summary = summarizeDiagnosticChecks([...(await show(answers)), ...checkSpeakerHealth([], errors)])
      for (const message of [...summary.failed, ...summary.unknown]) printError(`troupe: ${message}`)
      return summary.exitCode
    },
    query,
  )
}

/**
 * Runs `troupe status layer2` and returns the exit code.
 * @throws {UserError} if no speaker responds.
 */
export const runStatusLayer2Command = (options: StatusCommandOptions): Promise<number> =>
  showSpeakers(
    options,
    (responses) => {
      const statuses = responses.map(({ status }) => status)
      if (!isStructuredOutput(options.output)) print(describeLayer2Status(statuses))
      else
        printJsonOrYaml(
          options.output,
          statuses.flatMap(({ node, services }) =>
            services.map(({ key, ips, layer2, verdict }) => ({
              node,
              service: key,
              ips,
              ...layer2,
              order: listLayer2LeaderAndStandbys(verdict),
            })),
          ),
        )
      return checkSpeakerHealth(statuses)
    },
    { services: "all" },
  )

export interface BgpStatusCommandOptions extends StatusCommandOptions {
  readonly routes?: boolean
  readonly objects?: boolean
  readonly troupeNamespace: string
}

/**
 * Runs `troupe status bgp` and returns the exit code.
 * @throws {UserError} if no speaker responds, or none has a session with `peer`.
 */
export async function runStatusBgpCommand(peer: string | undefined, options: BgpStatusCommandOptions): Promise<number> {
  if (options.objects === true) return printSessionStates(peer, options)
  if (options.routes === true && peer === undefined)
    throw new UserError("--routes needs a peer. Run: troupe status bgp PEER --routes")
  return showSpeakers(options, async (responses) => {
    const views: SpeakerBgpSession[] = []
    for (const { daemon, status } of responses) {
      for (const view of listSpeakerBgpSessions(status)) {
        if (peer !== undefined && view.session.name !== peer) continue
        const routes = options.routes === true ? await fetchBgpRoutes(daemon.at, view.session.name) : null
        views.push(routes === null ? view : { ...view, routes })
      }
    }
    if (peer !== undefined && views.length === 0) {
      const nodes = responses.map(({ status }) => status.node).join(", ")
      throw new UserError(`No BGP session to peer ${peer} found on ${nodes}.`)
    }
    const nowMs = Date.now()
    const problems = responses.flatMap(({ status: { node, problem } }) =>
      problem === undefined ? [] : [`FRR on ${node} has not applied the configuration: ${problem}`],
    )
    if (isStructuredOutput(options.output)) printJsonOrYaml(options.output, views)
    else {
      if (peer !== undefined) print(views.map((view) => describeBgpSession(view, nowMs)).join("\n\n"))
      else print(views.length === 0 ? "no BGP sessions" : describeBgpSessions(views, nowMs))
      for (const problem of problems) print(`\n${problem}`)
    }
    const isUp = ({ session, bfd }: SpeakerBgpSession): boolean =>
      session.state === "established" && (session.bfd ?? "up") === "up" && bfd.every(({ state }) => state === "up")
    const isHealthy = problems.length === 0 && views.every(isUp)
    return [{ result: isHealthy ? "passed" : "failed", message: "BGP is not healthy on all speakers" }]
  })
}

/** Prints the BGPSessionState objects. */
function printSessionStates(peer: string | undefined, options: BgpStatusCommandOptions): Promise<number> {
  const { troupeNamespace: namespace, node } = options
  if (options.routes === true)
    throw new UserError(
      "--routes cannot be combined with --objects, which reads only BGPSessionState objects. They do not list routes.",
    )
  return withClusterClient(options, async (cluster) => {
    const states = (await listApiCollectionOrThrow(cluster, bgpSessionStateCollection(namespace)))
      .map(parseBgpSessionState)
      .filter((state) => (peer ?? state.peerName) === state.peerName && (node ?? state.node) === state.node)
    if (peer !== undefined && states.length === 0)
      throw new UserError(`there is no BGPSessionState of a peer ${peer} in ${namespace}`)
    if (isStructuredOutput(options.output)) printJsonOrYaml(options.output, states)
    else print(states.length === 0 ? "no BGP sessions" : describeBgpSessionStates(states, Date.now()))
    return states.every(({ bgpStatus }) => isBgpSessionEstablished(bgpStatus)) ? exitCode.ok : exitCode.failed
  })
}
