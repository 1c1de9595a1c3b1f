import type { Log } from "../common/log.ts"
import type { ChildSpec, Exit, AskResult } from "./actor.ts"
import type { SystemCounters, ActorTreeNode } from "./introspection.ts"
import type { DeadLetterReason } from "./counters.ts"
import { ActorRuntime } from "./actor-runtime.ts"
import type { ActorRef } from "./reference.ts"
import type { Environment } from "./environment.ts"

export interface SystemOptions {
  /** A descriptive name of the actor system. It is not part of actor paths. */
  readonly name: string
  readonly environment: Environment
  readonly log: Log
  /** Called when an actor of this thread or a child thread crashes. Must not throw. */
  readonly crashed?: (path: string, error: string) => void
}

/** A running actor system, as seen by code outside of actors. */
export interface ActorSystem {
  /**
   * Starts a top-level actor at `/<id>`.
   * @throws {Error} if the ID is in use.
   */
  spawn<C, S, M>(child: ChildSpec<C, S, M>): ActorRef<M>
  send<M>(to: ActorRef<M>, message: M): void
  ask<M, R>(to: ActorRef<M>, createRequest: (replyTo: ActorRef<R>) => M, timeoutMs: number): Promise<AskResult<R>>
  /** Returns the actor tree of all threads. An unresponsive thread appears as `unreachable`. */
  snapshot(): Promise<ActorTreeNode>
  /** Crashes the actor at `path`. Resolves to false if there is none. */
  kill(path: string, reason?: string): Promise<boolean>
  counters(): SystemCounters
  deadLetters(): Readonly<Partial<Record<DeadLetterReason, number>>>
  /** Stops all actors in reverse start order. Resolves when no actor, timer or thread is left. */
  stop(): Promise<void>
  /** Resolves with `normal` after `stop`, or with `crash` if a top-level actor exceeded its restart limit. */
  readonly exited: Promise<Exit>
}

/** Starts an empty actor system in the current thread. */
export function startActorSystem(options: SystemOptions): ActorSystem {
  const { environment, log, crashed } = options
  const runtime = new ActorRuntime({ thread: "main", environment, log, crashed, uidBase: 0 })
  // Code outside of actors acts as the root supervisor, so its pending requests fail when the system ends.
  const { context } = runtime.guardian
  const exited = new Promise<Exit>((resolve) => runtime.onEnd(resolve))
  return {
    spawn: (child) => runtime.spawn(runtime.guardian, child),
    send: (to, message) => context.send(to, message),
    ask: (to, createRequest, timeoutMs) => context.ask(to, createRequest, timeoutMs),
    snapshot: () => runtime.guardian.snapshotTree(0, undefined),
    kill: (path, reason = "killed") => runtime.kill(path, reason),
    counters: () => runtime.sumCounters().counters,
    deadLetters: () => runtime.sumCounters().deadLetters,
    async stop() {
      runtime.guardian.end("normal")
      await exited
    },
    exited,
  }
}

/** Returns a reference to the actor at `path` that survives restarts. */
export function createActorRef<M>(path: string): ActorRef<M> {
  return { thread: "main", path, uid: 0 }
}
