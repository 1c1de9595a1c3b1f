import { uniformInt } from "pure-rand/distribution/uniformInt"
import { xoroshiro128plus } from "pure-rand/generator/xoroshiro128plus"
import type { ActorTreeNode } from "../../../supervision/introspection.ts"
import { defaultPolicy } from "../../../supervision/policy.ts"

/** An actor to crash. `kind` is the actor's type, such as `pool`, or names its thread: `layer2 thread`. */
export interface Kill {
  readonly daemon: string
  readonly path: string
  readonly kind: string
}

/** Which actors may be killed. `threads` selects those that own a worker thread. */
export type KillScope = "all" | "threads"

export interface ScheduleOptions {
  readonly seed: number
  readonly durationMs: number
  readonly intervalMs: number
  readonly scope: KillScope
}

/** A daemon exits when the children of its root exceed their restart limit. Kills use a quarter of it, because others escalate. */
const topLevelGapMs = (4 * defaultPolicy.intensity.withinMs) / defaultPolicy.intensity.restarts

/**
 * Draws one kill for each interval from the actor trees, by daemon name. The same options and trees give the same kills. It draws a
 * daemon, a kind and an actor in turn, so that a thousand Services do not crowd out the rest. It ends when no actor may be killed.
 */
export function scheduleKills(
  trees: ReadonlyMap<string, ActorTreeNode>,
  { seed, durationMs, intervalMs, scope }: ScheduleOptions,
): readonly Kill[] {
  const generator = xoroshiro128plus(seed)
  // The first number of this generator hardly depends on a small seed.
  generator.jump()
  const draw = <T>(all: readonly T[]) => all[uniformInt(generator, 0, all.length - 1)] as T

  const all = [...trees].flatMap(([daemon, tree]) => listKills(daemon, tree, scope))
  const sorted = all.toSorted((a, b) => (`${a.daemon} ${a.path}` < `${b.daemon} ${b.path}` ? -1 : 1))
  const daemons = groupBy(sorted, "daemon").map((kills) => ({
    kinds: groupBy(kills, "kind"),
    nestedKinds: groupBy(kills.filter(isNested), "kind"),
    topLevelDueMs: 0,
  }))

  const schedule: Kill[] = []
  for (let atMs = 0; atMs < durationMs; atMs += intervalMs) {
    const candidates = daemons.filter((daemon) => atMs >= daemon.topLevelDueMs || daemon.nestedKinds.length > 0)
    if (candidates.length === 0) break
    const daemon = draw(candidates)
    const kill = draw(draw(atMs >= daemon.topLevelDueMs ? daemon.kinds : daemon.nestedKinds))
    if (!isNested(kill)) daemon.topLevelDueMs = atMs + topLevelGapMs
    schedule.push(kill)
  }
  return schedule
}

const isNested = ({ path }: Kill): boolean => path.lastIndexOf("/") > 0

const groupBy = (kills: readonly Kill[], key: keyof Kill) => [...Map.groupBy(kills, (kill) => kill[key]).values()]

/** Leaves out the root, whose crash ends the process. */
const listKills = (daemon: string, parent: ActorTreeNode, scope: KillScope): readonly Kill[] =>
  parent.children.flatMap((child) => {
    const { path, thread, kind } = child
    const isThread = thread !== parent.thread
    const own = isThread || scope === "all" ? [{ daemon, path, kind: isThread ? `${thread} thread` : kind }] : []
    return [...own, ...listKills(daemon, child, scope)]
  })
