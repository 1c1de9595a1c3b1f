import type { Member } from "../../cluster/messages.ts"
import { nodeMetaVersion } from "../../cluster/node-meta.ts"

/** Lists the speakers with other rules than ours: MetalLB's, which publish no gossip metadata, and those of another version. */
export const listForeignSpeakers = (speakers: readonly Pick<Member, "name" | "nodeMeta">[]): readonly string[] =>
  speakers.filter(({ nodeMeta }) => nodeMeta?.version !== nodeMetaVersion).map(({ name }) => name)

export interface RingSupport {
  /** True while a live speaker is foreign. Only MetalLB's rules then apply, or the speakers would elect different nodes. */
  readonly isMixedRing?: boolean | undefined
}
