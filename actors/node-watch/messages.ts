import type { Topic } from "../../supervision/topics.ts"

export const deadNodesTopic: Topic<OwnVerdicts> = { name: "found-dead" }

/** The nodes that this speaker's own probes find dead. */
export interface OwnVerdicts {
  readonly kind: "found-dead"
  readonly nodes: readonly string[]
  /** Those of them that gossip has given up too. */
  readonly givenUp: readonly string[]
}

export const noVerdicts: OwnVerdicts = { kind: "found-dead", nodes: [], givenUp: [] }
