declare const accepts: unique symbol

/** The address of an actor. It is plain data, so it can be sent to another thread. `M` is the type of its messages. */
export interface ActorRef<in M> {
  /** Where the actor runs: `main`, or the id of a thread. */
  readonly thread: string
  /** The actor's full path in the actor tree of all threads, such as `/speaker/layer2/eth0`. */
  readonly path: string
  /** The ID of the actor's incarnation, which changes on each restart. The value 0 means whichever incarnation is running. */
  readonly uid: number
  readonly [accepts]?: (message: M) => void
}
