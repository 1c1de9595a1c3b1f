// Type declarations for internal modules of the actor library nact, which ships none. They match the pinned version 7.6.2.

declare module "nact/lib/actor.js" {
  interface Parent {
    readonly children: Map<string, Actor>
    readonly system: System
    childSpawned(child: Actor): void
    childStopped(child: Actor): void
  }
  /** What nact's `dispatch` and `query` call on the actor that a reference resolves to. */
  interface Target {
    dispatch(message: unknown): void
    query(createRequest: (replyTo: unknown) => unknown, timeoutMs: number): Promise<unknown>
  }
  interface System extends Parent {
    readonly name: string
    readonly stopped: boolean
    find(reference: object): Target | undefined
    stop(): void
  }
  export class Actor implements Parent {
    constructor(parent: Parent, name: string, system: System, behavior: unknown, properties: object)
    readonly system: System
    readonly children: Map<string, Actor>
    readonly reference: object
    stopped: boolean
    childSpawned(child: Actor): void
    childStopped(child: Actor): void
    initializeState(): void
    stop(): void
  }
}

declare module "nact/lib/functions.js" {
  export function dispatch(reference: object, message: unknown): void
  /** @throws {Error} if `timeoutMs` is 0. */
  export function query(reference: object, createRequest: unknown, timeoutMs: number): Promise<unknown>
  export function stop(reference: object): void
}

declare module "nact/lib/system.js" {
  export function start(options: { readonly name: string }): object
}

declare module "nact/lib/system-map.js" {
  import type { System } from "nact/lib/actor.js"
  export function find(name: string): System | undefined
}
