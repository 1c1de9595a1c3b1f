import type { Member, MembersUpdate } from "../../cluster/messages.ts"
import { setOrDelete } from "../../common/collections.ts"
import { withKnownMeta } from "./members.ts"

/** Collects gossip's updates. Each costs little, unlike the list that the announcer then takes. */
export class MemberFeed {
  readonly #byName = new Map<string, Member>()
  #isJoining = true
  #hasNews = false

  apply({ isFull, header, entries }: MembersUpdate["update"]): void {
    if (isFull) this.#byName.clear()
    // The metadata is merged here too, because the announcer may never take the list that had it.
    for (const [name, member] of entries)
      setOrDelete(this.#byName, name, member && withKnownMeta(member, this.#byName.get(name)?.nodeMeta))
    this.#isJoining = header?.isJoining ?? this.#isJoining
    this.#hasNews = true
  }

  /** Returns the members, sorted by name. Returns undefined if no update has arrived since the last call. */
  take(): { readonly members: readonly Member[]; readonly isJoining: boolean } | undefined {
    if (!this.#hasNews) return undefined
    this.#hasNews = false
    return {
      members: [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1)),
      isJoining: this.#isJoining,
    }
  }
}
