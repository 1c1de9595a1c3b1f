declare const accepts: unique symbol

/**
 * The address of an actor: plain data that can be sent to another thread or written to a log. `M` is what the actor
 * accepts; it exists for the compiler only, so that a wrong message does not compile.
 */
export interface ActorRef<in M> {
  /** Where the actor runs: `main`, or the id of a thread. */
  readonly thread: string
  /** The actor's full path in the actor tree of all threads, such as `/speaker/layer2/eth0`. */
  readonly path: string
  /**
   * Identifies one run of the actor, and changes at each restart. The value 0 means whichever actor currently runs at `path`,
   * so such a reference stays valid across restarts.
   */
  readonly uid: number
  readonly [accepts]?: (message: M) => void
}
