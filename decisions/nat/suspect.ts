/**
 * This node's own verdict on the Pods of another. It needs neither a second opinion nor the API server.
 *
 * From a sign that the node has failed, each group of its Pods is asked as a client would ask. An acceptance acquits the group.
 * Silence for the detection time convicts it, if a *control* has accepted: a Pod of the same Service on a third node. A policy
 * that stops the question stops that one too. Where no control accepts, as for UDP, only the silence of the node's kernel counts.
 */
import { lingerMs } from "./avoidance.ts"

/** The interval between questions, until the detection time has passed. */
export const tickMs = 250
/** The ticks between the questions to a convicted group, and to any other. */
const intervals = { dead: 4, living: 20 }
/** The questions of one tick while a control is sought, because a policy may close most Services. */
const searchCount = 4
/** A verdict outlasts its Pods until their rules have gone. */
const lingerTicks = lingerMs / tickMs + intervals.living

export interface SuspectFacts {
  /** The groups that have Pods now. */
  readonly groups: Iterable<string>
  readonly detectionMs: number
  /** True if the node's kernel has been silent for that time. */
  readonly isSilent: boolean
  /** True if something but its kernel will tell when the node is back. A kernel answers long before the Pods do. */
  readonly isAwaited: boolean
}

/** The questions that are due for a group. */
export interface Due {
  readonly name: string
  readonly turn: number
  readonly count: number
  readonly needsControl: boolean
}

interface Group {
  /** Since the questions began. After an acceptance, it is negative until the next one. */
  ticks: number
  /** Since it has had no Pod. */
  emptyTicks: number
  /** The number of the next question. */
  turn: number
  hasControl: boolean
  verdict: "open" | "living" | "dead"
}

/** Counts ticks instead of time, so that a pause of this process proves nothing. */
export class Suspect {
  readonly #groups = new Map<string, Group>()

  get dead(): readonly string[] {
    return [...this.#groups].flatMap(([name, { verdict }]) => (verdict === "dead" ? name : []))
  }

  /** True if there is nothing to ask, unless a sign lasts. */
  get isCleared(): boolean {
    return this.#groups.values().every(({ verdict }) => verdict === "living")
  }

  get isEmpty(): boolean {
    return this.#groups.size === 0
  }

  /** A new sign voids the acquittals. */
  reopen(): void {
    for (const [name, { verdict }] of this.#groups) if (verdict === "living") this.#groups.delete(name)
  }

  /** The Pod that has accepted is asked first the next time. */
  onAccepted(name: string, turn: number): void {
    if (this.#groups.has(name))
      this.#groups.set(name, { ticks: -intervals.living, emptyTicks: 0, turn, hasControl: false, verdict: "living" })
  }

  onControlAccepted(name: string): void {
    const group = this.#groups.get(name)
    if (group === undefined || group.hasControl || group.ticks < 0) return
    group.hasControl = true
    // The policy may just have changed, so the Pods get the whole time.
    if (group.verdict === "living") group.ticks = 0
  }

  /** Returns the groups to ask now. */
  tick({ groups, detectionMs, isSilent, isAwaited }: SuspectFacts): readonly Due[] {
    const present = new Set(groups)
    for (const name of present)
      this.#groups.getOrInsert(name, { ticks: -1, emptyTicks: 0, turn: 0, hasControl: false, verdict: "open" })
    return [...this.#groups].flatMap(([name, group]) => {
      const isDead = group.verdict === "dead"
      group.emptyTicks = present.has(name) ? 0 : group.emptyTicks + 1
      if (group.emptyTicks > (isDead ? lingerTicks : 0)) this.#groups.delete(name)
      if (group.emptyTicks > 0) return []

      const isOver = ++group.ticks >= Math.max(2, detectionMs / tickMs)
      if (isOver) group.verdict = group.hasControl || isSilent || (isDead && isAwaited) ? "dead" : "living"
      const interval = isOver ? intervals[group.verdict === "dead" ? "dead" : "living"] : 1
      // Most signs are wrong, and cost only the first question.
      const needsControl = group.ticks > 0 && !group.hasControl
      if (group.ticks < 0 || group.ticks % interval !== 0) return []
      const count = needsControl && group.verdict !== "dead" ? searchCount : 1
      group.turn += count
      return { name, turn: group.turn - count, count, needsControl }
    })
  }
}
