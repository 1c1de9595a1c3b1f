// Type declarations for internal modules of the actor library nact, which ships none. They match the pinned version 7.6.2.

declare module "nact/lib/actor.js" {
  interface System {
    /** Forgets an actor. */
    childStopped(child: object): void
    stop(): void
  }
  interface Envelope<Sender> {
    readonly message: unknown
    readonly sender: Sender
  }
  export class Actor<Sender> {
    constructor(parent: System, name: string, system: System)
    protected busy: boolean
    protected stopped: boolean
    protected readonly mailbox: {
      readonly length: number
      shift(): Envelope<Sender> | undefined
      peekAt(index: number): Envelope<Sender> | undefined
      removeOne(index: number): void
    }
    /** Calls `handleMessage`, or queues the message if the actor is `busy`. Throws if it is `stopped`. */
    protected dispatch(message: unknown, sender: Sender): void
    /** Calls `handleMessage` with the oldest message, or clears `busy` if there is none. Does nothing once `stopped`. */
    protected processNext(): void
    protected handleMessage(message: unknown, sender: Sender): void
  }
}

declare module "nact/lib/system.js" {
  /** Starts a system under a random name. */
  export function start(): { readonly name: string }
}

declare module "nact/lib/system-map.js" {
  import type { System } from "nact/lib/actor.js"
  /** Returns the system of that name, which must be running. */
  export function find(name: string): System
}
