import type { Member, MembersHeader, MembersUpdate } from "../../../cluster/messages.ts"
import { DesiredStateReplica } from "../../../supervision/desired-state.ts"

/** Returns a function that takes each update of one subscription, and returns the whole list, sorted by name. */
export function followMembers(): (message: MembersUpdate) => readonly Member[] {
  const replica = new DesiredStateReplica<MembersHeader, string, Member>()
  return ({ update }) => {
    replica.apply(update)
    return [...replica.entries.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  }
}
