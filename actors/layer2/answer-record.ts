import type { SegmentMember } from "../../cluster/liveness/state.ts"
import { setOrDelete } from "../../common/collections.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ActivityPublisher } from "../history/activity.ts"

/** What an interface does for an address. A stand-in replies with the MAC of another node. */
export type InterfaceAnswer = "own" | "yielded" | { readonly mac: string }

export interface InterfaceAnswers {
  readonly kind: "interface-answers"
  readonly name: string
  /** If true, the addresses that are not listed have ended. */
  readonly isFull: boolean
  readonly answers: ReadonlyMap<Ip, InterfaceAnswer | undefined>
}

/** Joins the answers of all interfaces into those of the node, for the history. */
export class AnswerRecord {
  readonly publisher: ActivityPublisher
  readonly #byInterface = new Map<string, Map<Ip, InterfaceAnswer>>()
  readonly #groups = new Map<Ip, string>()

  constructor(publisher: ActivityPublisher) {
    this.publisher = publisher
  }

  update({ name, isFull, answers }: Omit<InterfaceAnswers, "kind">, members: readonly SegmentMember[] = []): void {
    const own = this.#byInterface.get(name) ?? new Map<Ip, InterfaceAnswer>()
    const changed = new Set([...(isFull ? own.keys() : []), ...answers.keys()])
    for (const ip of changed) setOrDelete(own, ip, answers.get(ip))
    setOrDelete(this.#byInterface, name, own.size > 0 ? own : undefined)

    for (const ip of changed) {
      const [before, after] = [this.#groups.get(ip), this.#findGroup(ip, members)]
      if (before === after) continue
      setOrDelete(this.#groups, ip, after)
      if (before !== undefined) this.publisher.change({ group: before, added: [], removed: [ip] })
      if (after !== undefined) this.publisher.change({ group: after, added: [ip], removed: [] })
    }
  }

  /** An interface yields or stands in where the other speakers are. A bridge of Pods only follows the election. */
  #findGroup(ip: Ip, members: readonly SegmentMember[]): string | undefined {
    let found: InterfaceAnswer | undefined
    for (const answers of this.#byInterface.values()) {
      const answer = answers.get(ip)
      if (answer === "yielded") return undefined
      if (answer !== undefined && typeof found !== "object") found = answer
    }
    if (typeof found !== "object") return found && ""
    const { mac } = found
    return members.find(({ macs }) => macs.includes(mac))?.name ?? mac
  }
}
