import { dispatch, query, stop } from "nact/lib/functions.js"
import type { CancelFunction } from "../common/host-network.ts"
import { err } from "../common/result.ts"
import type { AskResult } from "./actor.ts"
import type { ActorRuntime } from "./actor-runtime.ts"
import type { ActorRef } from "./reference.ts"

/** An `ActorRef` in the form that nact's functions take. */
interface NactRef {
  readonly system: { readonly name: string }
  readonly to: ActorRef<unknown>
}

/**
 * Reaches a runtime's actors from outside, by nact's `dispatch`, `query` and `stop`. nact resolves only references to live
 * actors of its own thread, so the runtime resolves an `ActorRef` for it.
 */
export class NactAdapter {
  readonly #kernel: ActorRuntime

  constructor(kernel: ActorRuntime) {
    this.#kernel = kernel
    const pending = new Set<CancelFunction>()
    kernel.onEnd(() => {
      for (const abandon of pending) abandon()
    })
    const { tree } = kernel
    const findOwn = tree.find.bind(tree)
    tree.find = (ref) =>
      isNactRef(ref)
        ? {
            dispatch: (message) => kernel.deliver(ref.to, message, false),
            query: (createRequest, timeoutMs) => kernel.ask("/", ref.to, createRequest, timeoutMs, pending),
          }
        : findOwn(ref)
  }

  dispatch<M>(to: ActorRef<M>, message: M): void {
    dispatch({ system: this.#kernel.tree, to }, message)
  }

  query<M, R>(to: ActorRef<M>, createRequest: (replyTo: ActorRef<R>) => M, timeoutMs: number): Promise<AskResult<R>> {
    const { tree } = this.#kernel
    // nact rejects a query to a stopped system, but a request can still arrive during shutdown.
    if (tree.stopped)
      return Promise.resolve(err({ kind: "exit", exit: { path: to.path, uid: to.uid, reason: "gone" } }))
    return query({ system: tree, to }, createRequest, timeoutMs) as Promise<AskResult<R>>
  }

  /** Begins to stop the root supervisor, and with it all actors. */
  stop(): void {
    stop(this.#kernel.guardian.reference)
  }
}

const isNactRef = (ref: object): ref is NactRef => "to" in ref
