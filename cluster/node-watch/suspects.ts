/**
 * This node's own verdict on the others, with which it avoids their Pods. It needs neither a second opinion nor the API server.
 *
 *     unproven ── its kernel answers ──► trusted ── suspected ──► suspect ── the detection time passes ──► dead
 *        ▲                                  ▲                        │                                       │
 *        │                                  └── its kernel answers ──┼───────────────────────────────────────┤
 *        └──────────────────────── heartbeats or gossip reach it ────┴───────────────────────────────────────┘
 *
 * A node that lives while its kernel answers no probe is behind a firewall, so its silence proves nothing.
 */

/** The interval between the probes of a suspect. */
export const tickMs = 250
/** A dead node is probed at every fourth tick. */
const deadTicks = 4
/** If more nodes are silent, the network is partitioned. The others wait their turn. */
const maxSuspects = 32

/** Counts ticks instead of time, so that a pause of this process proves nothing. */
export class Suspects {
  readonly #trusted = new Set<string>()
  /** The ticks since each node became a suspect. */
  readonly #ticks = new Map<string, number>()
  readonly #dead = new Set<string>()

  get dead(): ReadonlySet<string> {
    return this.#dead
  }

  get isIdle(): boolean {
    return this.#ticks.size === 0
  }

  has(node: string): boolean {
    return this.#ticks.has(node)
  }

  getSilentMs(node: string): number {
    return (this.#ticks.get(node) ?? 0) * tickMs
  }

  /** Returns true if the node is a new suspect, to be probed at once. */
  suspect(node: string): boolean {
    if (!this.#trusted.has(node) || this.#ticks.has(node) || this.#ticks.size >= maxSuspects) return false
    this.#ticks.set(node, 0)
    return true
  }

  onKernelAnswer(node: string): void {
    this.forget(node)
    this.#trusted.add(node)
  }

  /** Makes the node unproven. */
  forget(node: string): void {
    this.#trusted.delete(node)
    this.#ticks.delete(node)
    this.#dead.delete(node)
  }

  /** Returns the nodes to probe now. `isExcused` accepts a node whose silence proves nothing. */
  tick(getDetectionMs: (node: string) => number, isExcused: (node: string) => boolean): readonly string[] {
    const due: string[] = []
    for (const [node, before] of this.#ticks) {
      const ticks = before + 1
      this.#ticks.set(node, ticks)
      // An excuse counts only at the end, because heartbeats can be later to miss a dead node than a probe.
      if (ticks >= Math.max(2, getDetectionMs(node) / tickMs)) {
        if (isExcused(node)) this.forget(node)
        else this.#dead.add(node)
      }
      if (!this.#dead.has(node) || ticks % deadTicks === 0) due.push(node)
    }
    return due
  }
}
