// Heartbeats tell a returning node that it was replaced. A new speaker hears them only after its first election, so gossip tells
// it too, and tells all others at the same time.
import type { Member } from "../../cluster/messages.ts"
import { hashName } from "../../cluster/node-meta.ts"
import type { Layer2Report } from "../layer2/messages.ts"
import { isLiveMember } from "./members.ts"

/**
 * Lists the nodes that this one has replaced, and hears on no interface. A node stays listed until gossip shows that its speaker
 * has started, because heartbeats are faster than the news of its hold-down. Undefined if there are none.
 */
export function listReplaced(
  report: Layer2Report | undefined,
  self: string,
  members: ReadonlyMap<string, Member>,
): readonly number[] | undefined {
  const links = Object.values(report?.liveness?.heartbeats ?? {})
  const heard = new Set(links.flatMap(({ responsive }) => responsive))
  const names = new Set(links.flatMap(({ replaced = [] }) => replaced)).difference(heard)
  const listed = members.get(self)?.nodeMeta?.replaced
  for (const member of listed ? members.values() : [])
    if ((!isLiveMember(member) || member.nodeMeta?.isStarting) && listed?.includes(hashName(member.name)))
      names.add(member.name)
  return names.size === 0 ? undefined : [...names].sort().map(hashName)
}

/** Returns true if a live member says that it has replaced the node. */
export function isReplaced(node: string, members: ReadonlyMap<string, Member>): boolean {
  const tag = hashName(node)
  return members.values().some((member) => isLiveMember(member) && member.nodeMeta?.replaced?.includes(tag))
}
