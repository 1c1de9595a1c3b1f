import { computeBackoffMs } from "../common/backoff.ts"
import type { Exit, SupervisionPolicy } from "./actor.ts"
import type { Random } from "./environment.ts"

/** The default supervision policy. After ten restarts within a minute, the next failure escalates to the parent. */
export const defaultPolicy: SupervisionPolicy = {
  strategy: "one_for_one",
  intensity: { restarts: 10, withinMs: 60_000 },
  backoff: { minMs: 20, maxMs: 10_000, jitter: 0.2 },
}

/** How often the restart delay of an urgent child doubles: from 20 ms to 320 ms. */
const maxUrgentFailures = 4

/** The information about a child actor that its supervisor needs to decide whether and when to restart it. */
export interface SupervisedChild {
  readonly isUrgent?: boolean | undefined
  /** The number of consecutive restarts, which determines the backoff. It is reset once the child has run long enough. */
  readonly failures: number
  /** The monotonic time at which the child actor finished starting. Undefined until then. */
  readonly readySinceMs: number | undefined
}

export interface Supervisor {
  readonly policy: SupervisionPolicy
  /** The child actors in start order. The map is shared with the actor runtime, because a copy per crash would be too slow. */
  readonly children: ReadonlyMap<string, SupervisedChild>
  /** The monotonic times of the recent restarts that still count toward the supervisor's restart limit. */
  readonly recentMs: readonly number[]
}

export type SupervisorEffect =
  /** Stops the children one after another. */
  | { readonly kind: "stop"; readonly ids: readonly string[] }
  /** Starts the child actors `ids` in order, once the children being stopped have exited and the delay `afterMs` has passed. */
  | { readonly kind: "start"; readonly ids: readonly string[]; readonly afterMs: number; readonly failures: number }
  /** The restart limit is exceeded. The supervisor crashes, which passes the failure to its own supervisor. */
  | { readonly kind: "give-up"; readonly error: string }

/** Decides which child actors to stop and restart after child `id` has exited. The caller performs the returned actions. */
export function onExit(
  supervisor: Supervisor,
  id: string,
  exit: Pick<Exit, "reason" | "error">,
  nowMs: number,
  random: Pick<Random, "u32">,
): [Supervisor, SupervisorEffect[]] {
  const child = supervisor.children.get(id)
  if (child === undefined) return [supervisor, []]

  const { policy } = supervisor
  const { intensity } = policy
  const recentMs = supervisor.recentMs.filter((atMs) => nowMs - atMs < intensity.withinMs)
  if (recentMs.length >= intensity.restarts) {
    const error = `gave up restarting ${id} after more than ${intensity.restarts} failures within ${intensity.withinMs} ms. Last failure: ${exit.error ?? exit.reason}`
    return [{ ...supervisor, recentMs }, [{ kind: "give-up", error }]]
  }
  const counted = Number.isFinite(intensity.restarts) ? [...recentMs, nowMs] : []
  const limit = child.isUrgent === true && child.readySinceMs !== undefined ? maxUrgentFailures : Infinity
  const failures = wasStable(child, policy, nowMs) ? 0 : Math.min(child.failures, limit)

  const affected = listAffected(supervisor, id)
  const siblings = affected.filter((other) => other !== id)
  const effects: SupervisorEffect[] = []
  if (siblings.length > 0) effects.push({ kind: "stop", ids: siblings.toReversed() })
  effects.push({
    kind: "start",
    ids: affected,
    afterMs: computeBackoffMs(policy.backoff, failures, random.u32() / 2 ** 32),
    // The caller must store this count in the child's `failures`, so that the back-off grows with each restart.
    failures: failures + 1,
  })
  return [{ ...supervisor, recentMs: counted }, effects]
}

/** Returns the IDs of the child actors that the strategy affects when child `id` exits. The list includes `id`. */
function listAffected({ policy: { strategy }, children }: Supervisor, id: string): readonly string[] {
  if (strategy === "one_for_one") return [id]
  const ids = [...children.keys()]
  return ids.slice(ids.indexOf(id))
}

/** Returns true if the child ran long enough for its backoff to be reset. */
function wasStable(child: SupervisedChild, policy: SupervisionPolicy, nowMs: number): boolean {
  const quietMs = Math.max(policy.intensity.withinMs, policy.backoff.maxMs)
  return child.readySinceMs !== undefined && nowMs - child.readySinceMs >= quietMs
}
