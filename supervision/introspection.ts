import { omitUndefined } from "../common/omit-undefined.ts"

/** One actor in a snapshot of the tree. It is plain data, so it can cross threads and be printed as JSON. */
export interface ActorTreeNode {
  readonly path: string
  readonly kind: string
  readonly thread: string
  readonly uid: number
  readonly status: "starting" | "running" | "stopping" | "restarting" | "unreachable"
  readonly mailbox: { readonly length: number; readonly capacity: number; readonly refused: number }
  readonly handled: number
  readonly restarts: number
  readonly lastError?: string
  /** The names of topics. Each list is absent if it is empty. */
  readonly publishes?: readonly string[]
  readonly subscribes?: readonly string[]
  readonly children: readonly ActorTreeNode[]
}

/** A topic, with the paths of its actors. */
export interface TopicUse {
  readonly name: string
  /** Absent while the topic has no value. */
  readonly publisher?: string
  readonly subscribers: readonly string[]
}

const listActors = (node: ActorTreeNode): readonly ActorTreeNode[] => [node, ...node.children.flatMap(listActors)]

/** Returns the topics of a tree, sorted by name. */
export function listTopics(tree: ActorTreeNode): readonly TopicUse[] {
  const actors = listActors(tree)
  const names = new Set(actors.flatMap(({ publishes = [], subscribes = [] }) => [...publishes, ...subscribes]))
  return [...names].sort().map((name) =>
    omitUndefined({
      name,
      publisher: actors.find(({ publishes }) => publishes?.includes(name))?.path,
      subscribers: actors.flatMap(({ path, subscribes }) => (subscribes?.includes(name) ? path : [])).sort(),
    }),
  )
}

/** Actor statistics, summed over all threads. `actors` is a gauge, and the other fields are counters. */
export interface SystemCounters {
  readonly deadLetters: number
  readonly restarts: number
  readonly actors: number
  readonly messages: number
}
