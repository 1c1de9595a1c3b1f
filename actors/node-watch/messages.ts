import type { Topic } from "../../supervision/topics.ts"

export const deadNodesTopic: Topic<OwnVerdicts> = { name: "found-dead" }

/** The Pods that do not answer this speaker. */
export interface OwnVerdicts {
  readonly kind: "found-dead"
  /** The values of `Pod.group` (`decisions/nat/pods.ts`). */
  readonly groups: readonly string[]
  /** Their nodes. */
  readonly nodes: readonly string[]
  /** Those of the nodes whose speaker is gone, or that say themselves that they do not forward. */
  readonly givenUp: readonly string[]
}

export const noVerdicts: OwnVerdicts = { kind: "found-dead", groups: [], nodes: [], givenUp: [] }
