import type { SpeakerStatus, StatusQuery } from "../../actors/announcer/messages.ts"
import { sessionStateCollection } from "../../kubernetes/client/collections.ts"
import { UserError } from "../../common/user-error.ts"
import { bgpRoutes, speakerStatus } from "../../admin/connect/debug-client.ts"
import { exitCode } from "../../common/exit-code.ts"
import { list } from "../../admin/manifests/cluster.ts"
import { complain, print } from "../../common/output.ts"
import { withCluster } from "../../admin/connect/cluster.ts"
import { type Daemon, type DaemonOptions, type Found, withDaemons } from "../../admin/connect/daemons.ts"
import type { Output } from "../connect-options.ts"
import { describeSession, describeSessions, sessionsIn, type SessionView } from "../../admin/status/bgp.ts"
import { describeLayer2, describeSpeaker, orderIn } from "../../admin/status/layer2.ts"
import { describeSpeakers } from "../../admin/status/speakers.ts"
import { describeSessionStates, isUp, sessionStateIn } from "../../admin/status/session-states.ts"
import { wrongWith } from "../../admin/status/wrong.ts"
import { untilFine, type Waiting } from "../waiting.ts"
import { isStructured, printStructured } from "../output.ts"

export interface StatusOptions extends DaemonOptions, Waiting {
  readonly output: Output
}

interface Asked {
  readonly daemon: Daemon
  readonly status: SpeakerStatus
}

interface Answers {
  readonly asked: readonly Asked[]
  /** Speakers that said nothing, each a sentence. */
  readonly silent: readonly string[]
}

// Each is a connection of its own through the API server.
const askedAtOnce = 16

/** Asks the speakers that the options name, lets `show` print what they say, and gives the exit code. */
async function ask(
  options: StatusOptions,
  show: (answers: Answers) => Promise<boolean> | boolean,
  query?: StatusQuery,
): Promise<number> {
  if (options.wait === true) await untilFine(options, () => isQuiet(options), Boolean)
  return withDaemons(options, async (found) => {
    const answers = await answersOf(found, query)
    const fine = answers.asked.length === 0 || (await show(answers))
    for (const one of answers.silent) complain(`troupe: ${one}`)
    return answers.silent.length > 0 ? exitCode.unknown : fine ? exitCode.fine : exitCode.wrong
  })
}

async function answersOf({ daemons, missing }: Found, query?: StatusQuery): Promise<Answers> {
  const speakers = daemons.filter(({ component }) => component !== "controller")
  if (speakers.length + missing.length === 0) throw new UserError("there is no speaker")
  const answers = { asked: [] as Asked[], silent: [...missing] }
  for (let from = 0; from < speakers.length; from += askedAtOnce)
    for (const answer of await Promise.all(
      speakers.slice(from, from + askedAtOnce).map((daemon) => askOne(daemon, query)),
    ))
      if (typeof answer === "string") answers.silent.push(answer)
      else answers.asked.push(answer)
  return answers
}

/** Every speaker answers, and says of nothing that it is wrong. Speakers may only be starting. */
async function isQuiet(options: StatusOptions): Promise<boolean> {
  try {
    const { asked, silent } = await withDaemons(options, answersOf)
    return silent.length === 0 && isFine(asked.map(({ status }) => status))
  } catch (thrown) {
    if (thrown instanceof UserError) return false
    throw thrown
  }
}

async function askOne(daemon: Daemon, query: StatusQuery | undefined): Promise<Asked | string> {
  try {
    const status = await speakerStatus(daemon.at, query)
    return status === null ? `${daemon.name || "the speaker"} does not answer in time` : { daemon, status }
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    return thrown.message
  }
}

const isFine = (statuses: readonly SpeakerStatus[]): boolean =>
  statuses.every((status) => wrongWith(status).length === 0)

export const statusCommand = (options: StatusOptions): Promise<number> =>
  ask(options, ({ asked, silent }) => {
    const statuses = asked.map(({ status }) => status)
    const [only] = statuses
    if (isStructured(options.output)) printStructured(options.output, statuses)
    else
      print(
        only !== undefined && statuses.length === 1 ? describeSpeaker(only) : describeSpeakers(statuses, silent.length),
      )
    return isFine(statuses)
  })

export const statusLayer2Command = (options: StatusOptions): Promise<number> =>
  ask(
    options,
    ({ asked }) => {
      const statuses = asked.map(({ status }) => status)
      if (!isStructured(options.output)) print(describeLayer2(statuses))
      else
        printStructured(
          options.output,
          statuses.flatMap(({ node, services }) =>
            services.map(({ key, ips, layer2, verdict }) => ({
              node,
              service: key,
              ips,
              ...layer2,
              order: orderIn(verdict),
            })),
          ),
        )
      return isFine(statuses)
    },
    { services: "all" },
  )

export interface StatusBgpOptions extends StatusOptions {
  readonly routes?: boolean
  readonly objects?: boolean
  readonly troupeNamespace: string
}

export async function statusBgpCommand(peer: string | undefined, options: StatusBgpOptions): Promise<number> {
  if (options.objects === true) return statusBgpByObjects(peer, options)
  if (options.routes === true && peer === undefined)
    throw new UserError("--routes: of which peer? troupe status bgp PEER --routes")
  return ask(options, async ({ asked }) => {
    const views: SessionView[] = []
    for (const { daemon, status } of asked) {
      for (const view of sessionsIn(status)) {
        if (peer !== undefined && view.session.name !== peer) continue
        const routes = options.routes === true ? await bgpRoutes(daemon.at, view.session.name) : null
        views.push(routes === null ? view : { ...view, routes })
      }
    }
    if (peer !== undefined && views.length === 0) {
      const nodes = asked.map(({ status }) => status.node).join(", ")
      throw new UserError(`there is no BGP session with a peer ${peer} on ${nodes}`)
    }
    const nowMs = Date.now()
    const problems = asked.flatMap(({ status: { node, problem } }) =>
      problem === undefined ? [] : [`FRR on ${node} does not do what it is told: ${problem}`],
    )
    if (isStructured(options.output)) printStructured(options.output, views)
    else {
      if (peer !== undefined) print(views.map((view) => describeSession(view, nowMs)).join("\n\n"))
      else print(views.length === 0 ? "no BGP sessions" : describeSessions(views, nowMs))
      for (const problem of problems) print(`\n${problem}`)
    }
    const up = ({ session, bfd }: SessionView): boolean =>
      session.state === "established" && (session.bfd ?? "up") === "up" && bfd.every(({ state }) => state === "up")
    return problems.length === 0 && views.every(up)
  })
}

/** What speakers have written down. */
function statusBgpByObjects(peer: string | undefined, options: StatusBgpOptions): Promise<number> {
  const { troupeNamespace: namespace, node } = options
  if (options.routes === true) throw new UserError("--routes: only a speaker knows them; ask it, without --objects")
  return withCluster(options, async (cluster) => {
    const listed = await list(cluster, sessionStateCollection(namespace))
    if ("failure" in listed) throw new UserError(`cannot list ${listed.resource}: ${listed.failure}`)
    const states = listed.objects
      .map(sessionStateIn)
      .filter((state) => (peer ?? state.peerName) === state.peerName && (node ?? state.node) === state.node)
    if (peer !== undefined && states.length === 0)
      throw new UserError(`there is no BGPSessionState of a peer ${peer} in ${namespace}`)
    if (isStructured(options.output)) printStructured(options.output, states)
    else print(states.length === 0 ? "no BGP sessions" : describeSessionStates(states, Date.now()))
    return states.every(({ bgpStatus }) => isUp(bgpStatus)) ? exitCode.fine : exitCode.wrong
  })
}
