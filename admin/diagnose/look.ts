import { setTimeout } from "node:timers/promises"
import type { ServiceKey } from "../../config/facts.ts"
import type { Diagnosis } from "../../diagnosis/diagnosis.ts"
import { diagnose } from "../../diagnosis/judge.ts"
import type { Known, Network } from "../../diagnosis/known.ts"
import type { Observations, Question } from "../../diagnosis/observations.ts"
import { UserError } from "../../common/user-error.ts"
import { probe } from "../connect/debug-client.ts"
import type { Daemon } from "../connect/daemons.ts"

/** Has speakers look at the network for one Service after the other, no faster than they allow. */
export interface Looking {
  readonly speakers: readonly Daemon[]
  /** Why no speaker can be asked: the end of a sentence. Absent: they can. */
  readonly unreachable?: string
  /** By `performance.now()`: what could only be asked later is not asked. */
  readonly deadlineMs: number
}

/** After the deadline what looks broken may still be looked at again. */
const againWithinMs = 1_500

/** A speaker takes ten requests a second, of all who ask. */
const betweenMs = 110
const noTime = "speakers look at a few Services a second; troupe diagnose service NAME looks at one in any case"
const mostAskers = 2
const mostEndpointNodes = 2

export type Look = (known: Known) => Promise<Network>

export function lookingBy({ speakers, unreachable, deadlineMs }: Looking): Look {
  const free = new Map<string, number>()
  const names = speakers.map(({ name }) => name)

  /** Undefined: there is no time for it. */
  async function ask(node: string, service: ServiceKey, questions: readonly Question[], untilMs: number) {
    const speaker = speakers.find(({ name }) => name === node)
    const nowMs = performance.now()
    const atMs = Math.max(nowMs, free.get(node) ?? 0)
    if (speaker === undefined || atMs > untilMs) return undefined
    free.set(node, atMs + betweenMs)
    if (atMs > nowMs) await setTimeout(atMs - nowMs)
    try {
      return await probe(speaker.at, service, questions)
    } catch (thrown) {
      if (!(thrown instanceof UserError)) throw thrown
      return { node, failure: thrown.message }
    }
  }

  async function round(known: Known, untilMs: number): Promise<Network> {
    const { key } = known.service
    const questions = questionsFor(known, names)
    const answers = await Promise.all([...questions].map(([node, asked]) => ask(node, key, asked, untilMs)))
    const observations = answers.flatMap((answer) => (answer === undefined || "failure" in answer ? [] : [answer]))
    const failure = answers.find((answer) => answer !== undefined && "failure" in answer)
    if (observations.length > 0) return { kind: "asked", observations }
    // Too many at once is the same as too late.
    const isBusy = failure === undefined || !("failure" in failure) || /such requests a second/.test(failure.failure)
    const because = isBusy ? noTime : `${failure.node}: ${failure.failure}`
    return { kind: "not-asked", because }
  }

  /** What the node that leads has got of such questions. */
  async function requestsHeard({ announced, service }: Known, untilMs: number): Promise<Observations | undefined> {
    const leader = announced.layer2?.node
    const heard = leader === undefined ? undefined : await ask(leader, service.key, ["requestsHeard"], untilMs)
    return heard === undefined || "failure" in heard ? undefined : heard
  }

  return async (known) => {
    if (unreachable !== undefined) return { kind: "not-asked", because: unreachable }
    const alone = diagnose(known)
    // There is nothing to be found yet.
    if (alone.state !== "unseen" && known.sessions === undefined) return known.network
    let first = await round(known, deadlineMs)
    // The speakers may have had to start the thread that looks. By now it runs.
    if (first.kind === "asked" && diagnose({ ...known, network: first }).state === "unseen")
      first = await round(known, deadlineMs)
    const judged = diagnose({ ...known, network: first })
    if (judged.state !== "broken" || first.kind === "not-asked") return first
    // A lost packet, or a node that is just taking over, is no fault: only what is seen twice counts.
    const lateMs = deadlineMs + againWithinMs
    const before = await requestsHeard(known, lateMs)
    const again = await round(known, lateMs)
    if (again.kind === "not-asked") return first
    const judgedAgain = diagnose({ ...known, network: again })
    if (judgedAgain.state !== "broken") return again
    const after = judgedAgain.cause?.startsWith("arp-") === true ? await requestsHeard(known, lateMs) : undefined
    if (before !== undefined && after !== undefined)
      return { kind: "asked", observations: [...again.observations, heardSince(before, after)] }
    // Routers say "unreachable" once a second at most. Who saw more of the way knows less of the fault.
    return failedAt(judged) < failedAt(judgedAgain) ? first : again
  }
}

/** A speaker counts all questions since its layer 2 thread began. */
function heardSince(before: Observations, after: Observations): Observations {
  const seenBy = ({ answers: { requestsHeard } }: Observations) =>
    requestsHeard !== undefined && "seen" in requestsHeard ? requestsHeard.seen : []
  const known = seenBy(before).flatMap(({ address, probes }) => probes.map((probe) => ({ ...probe, address })))
  const seen = seenBy(after).map((one) => ({
    ...one,
    probes: one.probes.map((probe) => {
      const { mac, interface: name, byBroadcast, toThisNodeAlone, repliesSent } = probe
      const old = known.find((other) => other.mac === mac && other.interface === name && other.address === one.address)
      // Fewer than before: the count has begun anew.
      if (old === undefined || old.byBroadcast > byBroadcast) return probe
      return {
        ...probe,
        byBroadcast: byBroadcast - old.byBroadcast,
        toThisNodeAlone: toThisNodeAlone - old.toThisNodeAlone,
        repliesSent: repliesSent - old.repliesSent,
      }
    }),
  }))
  return { ...after, answers: { requestsHeard: { seen } } }
}

const failedAt = ({ steps }: Diagnosis): number => steps.findIndex(({ result }) => result === "fail")

/** Who is asked what: the nodes that announce, two others on the segment, and where endpoints run. */
function questionsFor(
  { announced, endpoints }: Known,
  speakers: readonly string[],
): ReadonlyMap<string, readonly Question[]> {
  const questions = new Map<string, Set<Question>>()
  const add = (node: string, ...more: readonly Question[]) => {
    if (speakers.includes(node)) questions.set(node, new Set([...(questions.get(node) ?? []), ...more]))
  }
  const leader = announced.layer2?.node
  if (leader !== undefined) {
    add(leader, "interfaces", "wayBack", "endpoints", "clients")
    const others = speakers.filter((name) => name !== leader).slice(0, mostAskers)
    for (const node of others) add(node, "answerers", "wayIn", "interfaces")
  }
  const announcing = [...new Set(announced.bgp.map(({ node }) => node))].filter((node) => speakers.includes(node))
  for (const node of announcing.slice(0, mostAskers + 1))
    add(node, "routers", "interfaces", "wayBack", "endpoints", "sessions")
  const homes = [...new Set(endpoints.flatMap(({ nodeName }) => nodeName ?? []))].filter((node) =>
    speakers.includes(node),
  )
  for (const node of homes.slice(0, mostEndpointNodes + 1)) add(node, "endpoints")
  return new Map([...questions].map(([node, asked]) => [node, [...asked]]))
}
