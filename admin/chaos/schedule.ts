import { uniformInt } from "pure-rand/distribution/uniformInt"
import { xoroshiro128plus } from "pure-rand/generator/xoroshiro128plus"
import type { ActorTreeNode } from "../../supervision/introspection.ts"

/** An actor to crash. `kind` is the actor's type, such as `pool`, or names its thread: `layer2 thread`. */
export interface Kill {
  readonly daemon: string
  readonly path: string
  readonly kind: string
}

/** Which actors may be killed. `threads` selects those that own a worker thread. */
export type KillScope = "all" | "threads"

/**
 * Draws `count` kills from the actor trees, by daemon name. The same seed and trees give the same kills. It draws a daemon, a
 * kind and an actor in turn, so that a thousand Services do not crowd out the rest. Empty if no actor is in scope.
 */
export function scheduleKills(
  trees: ReadonlyMap<string, ActorTreeNode>,
  { seed, count, scope }: { readonly seed: number; readonly count: number; readonly scope: KillScope },
): readonly Kill[] {
  const generator = xoroshiro128plus(seed)
  // The first number of this generator hardly depends on a small seed.
  generator.jump()
  const draw = <T>(all: readonly T[]) => all[uniformInt(generator, 0, all.length - 1)] as T
  const all = [...trees].flatMap(([daemon, tree]) => listKills(daemon, tree, scope))
  const sorted = all.toSorted((a, b) => (`${a.daemon} ${a.path}` < `${b.daemon} ${b.path}` ? -1 : 1))
  const daemons = groupBy(sorted, "daemon").map((kills) => groupBy(kills, "kind"))
  return daemons.length === 0 ? [] : Array.from({ length: count }, () => draw(draw(draw(daemons))))
}

const groupBy = (kills: readonly Kill[], key: keyof Kill) => [...Map.groupBy(kills, (kill) => kill[key]).values()]

/** Leaves out the root, whose crash ends the process. */
const listKills = (daemon: string, parent: ActorTreeNode, scope: KillScope): readonly Kill[] =>
  parent.children.flatMap((child) => {
    const { path, thread, kind } = child
    const isThread = thread !== parent.thread
    const own = isThread || scope === "all" ? [{ daemon, path, kind: isThread ? `${thread} thread` : kind }] : []
    return [...own, ...listKills(daemon, child, scope)]
  })
