import type { Ref } from "nact"
import type { Actor as NactActor, Target } from "nact/lib/actor.js"
import type { Actor, ActorContext } from "./actor.ts"
import type { ActorInstance } from "./cell.ts"
import type { ActorRuntime } from "./kernel.ts"
import type { ActorRef } from "./reference.ts"

declare module "nact" {
  /** An `ActorRef` in the format of the nact library, which also needs the name of the actor system. */
  interface Ref<T> extends ActorRef<T> {
    readonly system: { readonly name: string }
  }
}

/** The timer message that stops an idle actor. It implements the `shutdownAfter` option of the actor library nact. */
const idle = Symbol("idle")

/** Makes `dispatch`, `query`, `stop` and `spawn` from the actor library nact work on Troupe's actors. */
export class NactAdapter {
  readonly #kernel: ActorRuntime

  constructor(kernel: ActorRuntime) {
    this.#kernel = kernel
    const { tree } = kernel
    const findOwn = tree.find.bind(tree)
    tree.find = (ref) => (isActorRef(ref) ? (kernel.findCell(ref) ?? this.#createProxy(ref)) : findOwn(ref))
  }

  ref<M>(to: ActorRef<M>): Ref<M> {
    return { ...to, system: { name: this.#kernel.tree.name } }
  }

  /**
   * Sends a request to an actor and waits for the reply, like `query` in the actor library nact. `message` is the request, or a
   * function that builds the request from the actor reference to reply to.
   */
  async query(to: ActorRef<unknown>, message: unknown, timeoutMs: number): Promise<unknown> {
    const createRequest = (replyTo: ActorRef<unknown>) =>
      typeof message === "function" ? message(this.ref(replyTo)) : message
    const { guardian } = this.#kernel
    const reply = await this.#kernel.ask(guardian.location, to, createRequest, timeoutMs, new Set())
    if (reply.ok) return reply.value
    throw new Error(
      reply.error.kind === "timeout"
        ? `the actor ${to.path} did not answer a request within ${timeoutMs} ms`
        : `the actor ${to.path} stopped before it answered a request`,
    )
  }

  /** Takes an actor that was created with the nact library's `spawn`, and replaces it with an equivalent supervised actor. */
  adopt(parent: ActorInstance, spawned: NactActor): void {
    spawned.initializeState = () => {}
    spawned.setTimeout = () => {}
    const ref = this.#kernel.spawn(parent, {
      id: spawned.name,
      actor: this.#plainActor,
      config: spawned,
      restart: "transient",
    })
    spawned.reference = this.ref(ref)
  }

  /** Adapts an actor that was created with the nact library's `spawn` to our `Actor` interface. */
  readonly #plainActor: Actor<NactActor, { readonly spawned: NactActor; readonly state: unknown }, unknown> = {
    kind: "nact",
    start: (spawned, context) => {
      this.#awaitIdle(spawned, context)
      return { spawned, state: spawned.initialStateFunc?.(this.#toNactContext(context)) ?? spawned.initialState }
    },
    receive: async ({ spawned, state }, message, context) => {
      if (message === idle) {
        context.stop()
        return { spawned, state }
      }
      const nactContext = this.#toNactContext(context)
      const next = await spawned.f.call(nactContext, state, this.#convertRefs(message), nactContext)
      this.#awaitIdle(spawned, context)
      return { spawned, state: next }
    },
    stop: async ({ spawned, state }, context) => spawned.afterStop(state, this.#toNactContext(context)),
  }

  #awaitIdle({ shutdownPeriod }: NactActor, { timers }: ActorContext<unknown>): void {
    if (shutdownPeriod !== undefined) timers.set("idle", shutdownPeriod, idle)
  }

  #toNactContext({ self, log }: ActorContext<unknown>): object {
    const cell = this.#kernel.findCell(self)
    const toRef = (path: string) => this.ref({ thread: self.thread, path, uid: 0 })
    const parent = self.path.slice(0, self.path.lastIndexOf("/"))
    const children = [...(cell?.family?.listChildren() ?? [])].map(({ spec }) => spec.id)
    return {
      self: toRef(self.path),
      parent: toRef(parent),
      path: cell?.path,
      name: cell?.name,
      children: new Map(children.map((id) => [id, toRef(`${self.path}/${id}`)])),
      log,
    }
  }

  /** Converts the actor references in a message to the nact library's format, which includes the name of the actor system. */
  #convertRefs(message: unknown): unknown {
    if (typeof message !== "object" || message === null || !Object.values(message).some(isActorRef)) return message
    return Object.fromEntries(
      Object.entries(message).map(([name, value]) => [name, isActorRef(value) ? this.ref(value) : value]),
    )
  }

  /** Creates a proxy that forwards messages to a recipient that nact cannot find, such as an actor in another thread. */
  #createProxy(to: ActorRef<unknown>): Target {
    return {
      dispatch: (message) => this.#kernel.deliver(to, message, false),
      query: (message, timeoutMs) => this.query(to, message, timeoutMs),
      stop: () => void this.#kernel.kill(to.path, "stopped"),
      assertNotStopped() {
        throw new Error(
          `internal error: cannot start an actor under ${to.path}, which has exited or runs in another thread`,
        )
      },
    }
  }
}

function isActorRef(value: unknown): value is ActorRef<unknown> {
  if (typeof value !== "object" || value === null) return false
  return "path" in value && typeof value.path === "string" && "thread" in value && "uid" in value
}
