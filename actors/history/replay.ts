import { isDeepStrictEqual } from "node:util"
import { addressTag } from "../../cluster/speaker-mark.ts"
import type { NodeFacts, ServiceKey } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseIp } from "../../protocols/ip.ts"
import type { BookRequest } from "../../decisions/allocation/allocation-table.ts"
import { converge } from "../../decisions/allocation/decide.ts"
import { ingressOf } from "../../decisions/allocation/intent.ts"
import type { AllocationVerdict } from "../../decisions/allocation/outcome.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import type { ElectionFacts } from "../../decisions/announcement/policies.ts"
import { decideService } from "../../decisions/announcement/service.ts"
import type { DecidedOn } from "../announcer/service.ts"
import { type Protocol, announcedAddresses, move } from "../../decisions/announcement/transition.ts"
import { addressEntry } from "./addresses.ts"
import { announcementEntry, reasonsOf } from "./announcements.ts"
import type { Entry } from "./entry.ts"
import type { Fact, ServiceFact, SpeakerFact } from "./facts.ts"
import { fromJson, toJson } from "./json-value.ts"
import type { Asked } from "./messages.ts"

/** The result when this program makes the decisions of a process again, from the facts that the process had. */
export interface Replay {
  /** The node of the speaker. Absent: this is a controller, or nothing was decided. */
  readonly nodeName?: string
  /** How many decisions come out as they did then. */
  readonly same: number
  readonly differences: readonly Difference[]
  /** How many decisions cannot be made again, because the history does not have their facts. */
  readonly unknown: number
}

/**
 * `now` is a question to a pool if this program asks something that the controller did not ask then. The history does not have
 * the answer, so the decision ends there.
 */
export interface Difference {
  readonly was: Decision
  readonly now: Entry | Unchanged | BookRequest
}

/** This program would change nothing. */
interface Unchanged {
  readonly what: "unchanged"
  readonly because?: string
}

/** Entries about decisions. All other entries are about what a process saw or did. */
type Decision = Extract<Entry, { readonly what: `address-${string}` | `announcement-${string}` }>

const isDecision = (entry: Entry | Fact): entry is Decision =>
  entry.what.startsWith("address-") || entry.what.startsWith("announcement-")

/** `recorded`: what one process has written down, the oldest first. Throws if a fact is not what this program writes. */
export function replay(recorded: readonly (Entry | Fact)[]): Replay {
  const known = new Known()
  const differences: Difference[] = []
  let [same, unknown] = [0, 0]
  for (const entry of recorded) {
    if (entry.what === "fact") known.learn(entry)
    else if (isDecision(entry)) {
      const now = "protocol" in entry ? announcementNow(entry, known) : addressesNow(entry, known)
      if (now === undefined) unknown++
      else if (isSame(entry, now)) same++
      else differences.push({ was: entry, now })
    }
  }
  return omitUndefined({ nodeName: known.nodeName, same, differences, unknown })
}

/** Two versions may give the same reason in different words. */
const isSame = (was: Decision, now: Difference["now"]): boolean =>
  "what" in now &&
  isDeepStrictEqual({ ...was, because: "", overwrittenBy: "" }, { ...now, because: "", overwrittenBy: "" })

function announcementNow(
  entry: Extract<Decision, { readonly protocol: Protocol }>,
  known: Known,
): Entry | Unchanged | undefined {
  const { atMs, service: key, protocol, ips } = entry
  const before = entry.what === "announcement-ended" ? ips : undefined
  const on = known.announcementOf(key)
  if (on === undefined) return undefined
  const verdict = decideService(on.service, on.endpoints, on.view, on)
  const { decision } = verdict
  const chosen = decision.kind === "considered" ? decision[protocol].decision.kind : "withhold"
  const after = announcedAddresses(move(undefined, decision).after, protocol)
  const change = { protocol, before, after: chosen === "undecided" ? before : after }
  return (
    announcementEntry(change, { atMs, service: key, verdict, on }) ?? {
      what: "unchanged",
      because: reasonsOf(verdict, protocol),
    }
  )
}

function addressesNow(
  entry: Extract<Decision, { readonly what: `address-${string}` }>,
  known: Known,
): Difference["now"] | undefined {
  const { atMs, service: key } = entry
  const on = known.service(key)
  if (on === undefined) return undefined
  // The Service was deleted: there is nothing to decide.
  if (on === "gone") return entry
  const { service, hints = {}, asked } = on
  if (asked === undefined) return undefined
  const verdict = decideAgain(converge(service, known.pools, hints), asked)
  if ("kind" in verdict) return verdict
  return (
    addressEntry({ atMs, service: key, before: ingressOf(service), ...verdict }) ?? {
      what: "unchanged",
    }
  )
}

/** The pools answer as they did then. */
function decideAgain(deciding: ReturnType<typeof converge>, asked: readonly Asked[]): AllocationVerdict | BookRequest {
  let step = deciding.next()
  for (const { request, answer } of asked) {
    if (step.done === true || !isDeepStrictEqual(toJson(step.value), toJson(request))) break
    step = deciding.next(answer)
  }
  return step.value
}

/** The facts that the process had when it wrote the entry that the replay has reached. */
class Known {
  readonly #facts = new Map<string, unknown>()
  #isComplete = false
  #view: ClusterView | undefined
  nodeName: string | undefined

  learn({ about, is }: Fact): void {
    if (about === "everything") {
      this.#isComplete = true
      if (is === undefined) this.#facts.clear()
    } else this.#facts.set(about, is === undefined ? "gone" : fromJson(is))
    if (about === "speaker") this.nodeName = this.#speaker?.nodeName
    if (!about.startsWith("service ")) this.#view = undefined
  }

  /** Undefined: the history does not say. */
  service(key: ServiceKey): ServiceFact | "gone" | undefined {
    if (!this.#isComplete) return undefined
    return this.#facts.get(`service ${key}`) as ServiceFact | "gone" | undefined
  }

  /** In the order of their names, as a configuration has them. */
  get pools(): ReadonlyMap<string, Pool> {
    return new Map([...this.#all<Pool>("pool")].sort(([a], [b]) => (a < b ? -1 : 1)))
  }

  announcementOf(key: ServiceKey): DecidedOn | undefined {
    const known = this.service(key)
    const speaker = this.#speaker
    if (known === undefined || speaker === undefined) return undefined
    this.#view ??= {
      ...speaker,
      snapshot: { pools: this.pools, peers: [] },
      nodes: new Map(this.#all<NodeFacts>("node")),
    }
    const view = this.#view
    if (known === "gone") return { service: undefined, endpoints: undefined, view }
    const { service, endpoints, shared, claims, order } = known
    const ip = shared?.ips[0] ?? parseIp(service.ingress[0]?.ip ?? "")
    const { election } = view
    if (election?.kind !== "on" || ip === undefined) return { service, endpoints, shared, view }
    const own: ElectionFacts = {
      ...election,
      claims: new Map(claims && [[addressTag(ip), claims]]),
      spread: { ...election.spread, orders: new Map(order && [[ip, order]]) },
    }
    return { service, endpoints, shared, view: { ...view, election: own } }
  }

  get #speaker(): SpeakerFact | undefined {
    return this.#facts.get("speaker") as SpeakerFact | undefined
  }

  *#all<T>(kind: "node" | "pool"): Iterable<[string, T]> {
    for (const [about, is] of this.#facts)
      if (about.startsWith(`${kind} `) && is !== "gone") yield [about.slice(kind.length + 1), is as T]
  }
}
