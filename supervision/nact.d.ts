// Type declarations for internal modules of the actor library nact, which ships none. They match the pinned version 7.6.2.

declare module "nact/lib/actor.js" {
  interface Parent {
    readonly children: Map<string, Actor>
    readonly system: System
    childSpawned(child: Actor): void
    childStopped(child: Actor): void
  }
  /** The methods that an actor must have to work with nact's `dispatch`, `query`, `stop` and `spawn` functions. */
  interface Target {
    dispatch(message: unknown): void
    query(message: unknown, timeoutMs: number): Promise<unknown>
    stop(): void
    assertNotStopped(): boolean
  }
  interface System extends Parent {
    readonly name: string
    /** Returns the actor that an actor reference points to, or undefined if there is none. */
    find(reference: unknown): Target | undefined
    stop(): void
  }
  export class Actor implements Parent, Target {
    constructor(parent: Parent, name: string, system: System, behavior: unknown, properties: object)
    readonly name: string
    readonly path: object
    readonly system: System
    readonly children: Map<string, Actor>
    /** The reference to this actor, as returned by the `spawn` function of the actor library nact. */
    reference: object
    stopped: boolean
    childSpawned(child: Actor): void
    childStopped(child: Actor): void
    initializeState(): void
    setTimeout(): void
    assertNotStopped(): boolean
    dispatch(message: unknown): void
    query(message: unknown, timeoutMs: number): Promise<unknown>
    processNext(): void
    handleFault(message: unknown, sender: unknown, error: unknown): void
    stop(): void
    // The actor library nact stores the arguments of `spawn` in the following fields. `f` is the message handler.
    readonly f: (state: unknown, message: unknown, context: object) => unknown
    readonly initialState: unknown
    readonly initialStateFunc: ((context: object) => unknown) | undefined
    readonly afterStop: (state: unknown, context: object) => void | Promise<void>
    readonly shutdownPeriod: number | undefined
  }
}

declare module "nact/lib/system.js" {
  export function start(options: { readonly name: string }): object
}

declare module "nact/lib/system-map.js" {
  import type { System } from "nact/lib/actor.js"
  export function find(name: string): System | undefined
}
