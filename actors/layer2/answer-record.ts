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

/** What all interfaces do for one address. A node can have dozens, so none of them is asked again. */
interface Tally {
  own: number
  yielded: number
  readonly standIns: { readonly mac: string }[]
  /** Where the history has the address. */
  group: string | undefined
}

/** Joins the answers of all interfaces into those of the node, for the history. */
export class AnswerRecord {
  readonly publisher: ActivityPublisher
  readonly #byInterface = new Map<string, Map<Ip, InterfaceAnswer>>()
  readonly #tallies = new Map<Ip, Tally>()

  constructor(publisher: ActivityPublisher) {
    this.publisher = publisher
  }

  update({ name, isFull, answers }: Omit<InterfaceAnswers, "kind">, members: readonly SegmentMember[] = []): void {
    const known = this.#byInterface.get(name) ?? new Map<Ip, InterfaceAnswer>()
    for (const ip of new Set([...(isFull ? known.keys() : []), ...answers.keys()])) {
      const [before, after] = [known.get(ip), answers.get(ip)]
      if (before === after) continue
      setOrDelete(known, ip, after)
      const tally = this.#tallies.get(ip) ?? { own: 0, yielded: 0, standIns: [], group: undefined }
      if (typeof before === "object") tally.standIns.splice(tally.standIns.indexOf(before), 1)
      else if (before !== undefined) tally[before]--
      if (typeof after === "object") tally.standIns.push(after)
      else if (after !== undefined) tally[after]++
      setOrDelete(this.#tallies, ip, tally.own + tally.yielded + tally.standIns.length > 0 ? tally : undefined)

      const group = findGroup(tally, members)
      if (group === tally.group) continue
      if (tally.group !== undefined) this.publisher.change({ group: tally.group, added: [], removed: [ip] })
      if (group !== undefined) this.publisher.change({ group, added: [ip], removed: [] })
      tally.group = group
    }
    setOrDelete(this.#byInterface, name, known.size > 0 ? known : undefined)
  }
}

/** An interface yields or stands in where the other speakers are. A bridge of Pods only follows the election. */
function findGroup(
  { own, yielded, standIns: [standIn] }: Tally,
  members: readonly SegmentMember[],
): string | undefined {
  if (yielded > 0) return undefined
  if (standIn === undefined) return own > 0 ? "" : undefined
  return members.find(({ macs }) => macs.includes(standIn.mac))?.name ?? standIn.mac
}
