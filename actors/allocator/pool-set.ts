import { isDeepStrictEqual } from "node:util"
import type { ConfigurationCondition } from "../../config/cluster-api.ts"
import { compile, poolsAlone } from "../../config/compile.ts"
import type { ConfigurationFacts } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { Context } from "../../supervision/actor.ts"
import type { AllocatorState } from "./allocator-state.ts"
import type { AllocatorInternal, AllocatorMessage } from "./messages.ts"
import { poolActor } from "./pool.ts"
import { beginPass } from "./turns.ts"
import { findConfigurationUses } from "../../decisions/allocation/known-uses.ts"
import { hasProbeAnnotation } from "../../config/pools.ts"

type Self = Context<AllocatorMessage | AllocatorInternal>

/**
 * After a pool is created, Services wait this long for the pool of their retained address. A restore creates pools one
 * by one, and without the wait all Services would take addresses from the first.
 */
const poolWaitMs = 5_000

/** A valid configuration replaces the one in force; an invalid one is reported and changes nothing. */
export function configure(state: AllocatorState, facts: ConfigurationFacts, context: Self): void {
  state.reservations.setKnownUses("configuration", findConfigurationUses(facts))
  if (facts.pools.some(hasProbeAnnotation)) state.probes?.configure(facts)
  // Faults in advertisements and peers are the speakers' concern: they do not keep anyone from getting an address.
  const compiled = compile(poolsAlone(facts), { namespace: state.config.namespace })
  if (!compiled.ok) {
    const { error: faults } = compiled
    state.faults = faults
    const texts = faults.map(({ object, text }) => `${object.kind} ${object.name}: ${text}`)
    const message = `configuration error: ${faults.map(({ text }) => text).join("\n")}`
    report(state, { status: "False", reason: "ConfigurationError", message }, "refused", context)
    context.log.error("failed to parse the configuration", { op: "setConfig", error: faults[0]?.text, faults: texts })
    return
  }
  state.faults = []
  const { pools } = compiled.value
  const isSame = state.snapshot !== undefined && isDeepStrictEqual(state.snapshot, pools)
  report(state, { status: "True", reason: "Reconciled", message: "" }, isSame ? "unchanged" : "adopted", context)
  if (isSame) {
    const message = "configuration did not change, ignoring"
    return context.log.debug(message, { event: message })
  }
  if (pools.keys().some((name) => state.snapshot?.has(name) === false)) {
    state.waitingForPool ??= new Set()
    context.timers.set("pool-wait", poolWaitMs, { kind: "pool-wait-over" })
  }
  state.snapshot = pools
  context.log.info("config reloaded", { event: "config reloaded", op: "setConfig", pools: [...pools.keys()] })
  beginPass(state, change(state, pools, context))
}

/** Once for as long as it is so; what is adopted goes into the history each time. */
function report(
  state: AllocatorState,
  condition: ConfigurationCondition,
  became: "adopted" | "unchanged" | "refused",
  context: Self,
): void {
  const isNews = !isDeepStrictEqual(state.reported, condition)
  const { history } = state.config
  if (history !== undefined && (isNews || became === "adopted"))
    context.send(history, { kind: "configuration-judged", atMs: context.environment.clock.wallMs(), condition })
  if (!isNews) return
  state.reported = condition
  context.send(state.config.writer, { kind: "configuration-report", condition })
}

/**
 * A pool whose definition changed starts anew, as after a crash: what is held comes back by claims. The others go on:
 * blocks never overlap, so nobody can come with a claim that they do not know. Gives the names of those that changed, came or went.
 */
function change(state: AllocatorState, wanted: ReadonlyMap<string, Pool>, context: Self): ReadonlySet<string> {
  const changed = new Set<string>()
  for (const [name, { pool, ref }] of state.pools) {
    if (isDeepStrictEqual(wanted.get(name), pool)) continue
    context.stop(ref)
    state.pools.delete(name)
    state.poolStatusesDue.delete(name)
    changed.add(name)
  }
  for (const [name, pool] of wanted) {
    if (state.pools.has(name)) continue
    const config = { pool, allocator: context.self }
    const ref = context.spawn({ id: `pools/${name}`, actor: poolActor, config, mailbox })
    state.pools.set(name, { pool, ref, incarnation: undefined, counters: undefined })
    changed.add(name)
  }
  const refs = new Map([...state.pools].map(([name, { ref }]) => [name, ref]))
  state.directory = { definitions: wanted, refs, exhausted: new Set() }
  state.poolsUp = allUp(state)
  return changed
}

export const allUp = ({ pools }: AllocatorState): boolean =>
  pools.values().every(({ incarnation }) => incarnation !== undefined)

const mailbox = { capacity: 100_000, overflow: "drop-newest" } as const
