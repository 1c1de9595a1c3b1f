// What a speaker does for clients. The threads that do it publish it, so no reader has to infer it from elections.
import type { ActorContext } from "../../supervision/actor.ts"
import type { Topic } from "../../supervision/topics.ts"
import { type GroupChange, GroupedSets } from "./grouped-sets.ts"

export interface ActivityUpdate {
  readonly kind: "answers" | "prefixes"
  /** The time of the first change, in Unix milliseconds. */
  readonly atMs: number
  /** If true, whatever `changes` does not add has ended. */
  readonly isFull: boolean
  readonly changes: readonly GroupChange[]
  /** Whether the link of the gossip address is down. Only layer 2 says so. */
  readonly isUnplugged?: boolean
}

type ActivityTopic = Topic<ActivityUpdate> & { readonly name: ActivityUpdate["kind"] }

/** The addresses that get ARP or NDP replies, by the node whose MAC the replies have. This node's group is "". */
export const answersTopic: ActivityTopic = { name: "answers" }
/** The prefixes that each BGP session has sent, by the name of its BGPPeer. */
export const prefixesTopic: ActivityTopic = { name: "prefixes" }

export const sessionEnded = "the BGP session has ended"

/** The publisher's actor answers this with `publish`. */
export interface ActivityDue {
  readonly kind: "activity-due"
}

/** Changes are gathered for this long, so that a failover's packets go first, and its addresses share one record. */
const gatherMs = 100

/** Holds a thread's activity, and publishes what has changed. */
export class ActivityPublisher {
  readonly #context: ActorContext<ActivityDue>
  readonly #topic: ActivityTopic
  readonly #now = new GroupedSets()
  readonly #touched = new GroupedSets()
  readonly #reasons = new Map<string, string>()
  #isUnplugged = false
  #firstMs: number | undefined

  constructor(context: ActorContext<ActivityDue>, topic: ActivityTopic) {
    this.#context = context
    this.#topic = topic
    // A durable topic still has the activity from before a crash.
    for (const change of context.read(topic)?.changes ?? []) this.#now.apply(change)
    context.publish(topic, this.#readAll(), () => this.#readAll())
  }

  change(wanted: GroupChange): void {
    const { group, added, removed } = this.#now.apply(wanted)
    if (added.length + removed.length === 0) return
    this.#touched.apply({ group, added: [...added, ...removed], removed: [] })
    if (wanted.reason !== undefined) this.#reasons.set(group, wanted.reason)
    this.#schedule()
  }

  /** `reason` says why the group's other items end. */
  replace(group: string, items: Iterable<string>, reason?: string): void {
    this.change({ ...this.#now.diff(group, items), ...(reason !== undefined && { reason }) })
  }

  setUnplugged(isUnplugged: boolean): void {
    if (isUnplugged === this.#isUnplugged) return
    this.#isUnplugged = isUnplugged
    this.#schedule()
  }

  listGroups(): readonly string[] {
    return [...this.#now.groups.keys()]
  }

  publish(): void {
    const changes = Array.from(this.#touched.groups, ([group, touched]): GroupChange => {
      const now = this.#now.groups.get(group) ?? new Set<string>()
      const reason = this.#reasons.get(group)
      const [added, removed] = [[...touched].filter((item) => now.has(item)), [...touched.difference(now)]]
      return { group, added, removed, ...(reason !== undefined && { reason }) }
    })
    const update = this.#toUpdate(changes, false)

    this.#touched.clear()
    this.#reasons.clear()
    this.#firstMs = undefined
    this.#context.publish(this.#topic, update, () => this.#readAll())
  }

  #schedule(): void {
    if (this.#firstMs !== undefined) return
    this.#firstMs = this.#context.environment.clock.wallMs()
    this.#context.timers.set("activity", gatherMs, { kind: "activity-due" })
  }

  #readAll(): ActivityUpdate {
    return this.#toUpdate(this.#now.list(), true)
  }

  #toUpdate(changes: readonly GroupChange[], isFull: boolean): ActivityUpdate {
    const atMs = this.#firstMs ?? this.#context.environment.clock.wallMs()
    const link = this.#topic === answersTopic && { isUnplugged: this.#isUnplugged }
    return { kind: this.#topic.name, atMs, isFull, changes, ...link }
  }
}
