import type { MembersHeader, Member, MembersUpdate } from "../../cluster/messages.ts"
import { Suspects, tickMs } from "../../cluster/node-watch/suspects.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import { DesiredStateReplica } from "../../supervision/desired-state.ts"
import { deadNodesTopic } from "./messages.ts"

export type VerdictMessage =
  { readonly kind: "suspects-due" } | { readonly kind: "kernel-answer"; readonly node: string }

/** Probes the suspects of `cluster/node-watch/suspects.ts`, and publishes the verdicts. Without a suspect, it sends nothing. */
export class Verdicts {
  readonly #suspects = new Suspects()
  readonly #members = new DesiredStateReplica<MembersHeader, string, Member>()
  readonly #context: Pick<ActorContext<VerdictMessage>, "timers" | "publish">
  readonly #probe: (node: string) => void
  #responsive: ReadonlySet<string> = new Set()

  /** `probe` must lead to `onKernelAnswer` if the node answers. */
  constructor(context: Pick<ActorContext<VerdictMessage>, "timers" | "publish">, probe: (node: string) => void) {
    this.#context = context
    this.#probe = probe
  }

  get dead(): ReadonlySet<string> {
    return this.#suspects.dead
  }

  getSilentMs(node: string): number {
    return this.#suspects.getSilentMs(node)
  }

  suspect(node: string): void {
    const wasIdle = this.#suspects.isIdle
    if (!this.#suspects.suspect(node)) return
    this.#probe(node)
    if (wasIdle) this.#context.timers.set("suspects", tickMs, { kind: "suspects-due" })
  }

  onKernelAnswer(node: string): void {
    const wasDead = this.dead.has(node)
    this.#suspects.onKernelAnswer(node)
    if (wasDead) this.#publish()
  }

  /** Something other than its kernel's answer shows that the node lives. One more probe can restore the trust. */
  onSignOfLife(node: string): void {
    if (!this.#suspects.has(node)) return
    this.forget(node)
    this.#probe(node)
  }

  forget(node: string): void {
    this.#suspects.forget(node)
    this.#publish()
  }

  onHeartbeats(responsive: readonly string[], silent: readonly string[]): void {
    const before = this.#responsive
    this.#responsive = new Set(responsive)
    for (const node of responsive) if (!before.has(node)) this.onSignOfLife(node)
    for (const node of silent) if (before.has(node)) this.suspect(node)
  }

  onMembers({ update }: MembersUpdate): void {
    for (const [node, before] of this.#members.apply(update)) {
      const { state } = this.#members.entries.get(node) ?? {}
      if (state !== before?.state && (state === "suspect" || state === "dead")) this.suspect(node)
    }
    this.#publish()
  }

  /** `getDetectionMs` is undefined while this node's own link is in doubt. The kernels of the `stalled` nodes may drop probes. */
  tick(getDetectionMs: ((node: string) => number) | undefined, stalled: ReadonlySet<string>): void {
    const isExcused = (node: string) => stalled.has(node) || this.#responsive.has(node)
    if (getDetectionMs) for (const node of this.#suspects.tick(getDetectionMs, isExcused)) this.#probe(node)
    if (!this.#suspects.isIdle) this.#context.timers.set("suspects", tickMs, { kind: "suspects-due" })
    this.#publish()
  }

  #publish(): void {
    const nodes = [...this.dead].sort()
    const givenUp = nodes.filter((node) => this.#members.entries.get(node)?.state === "dead")
    this.#context.publish(deadNodesTopic, { kind: "found-dead", nodes, givenUp })
  }
}
