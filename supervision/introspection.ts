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
  readonly children: readonly ActorTreeNode[]
}

/** Actor statistics, summed over all threads. `actors` is a gauge, and the other fields are counters. */
export interface SystemCounters {
  readonly deadLetters: number
  readonly restarts: number
  readonly actors: number
  readonly messages: number
}
