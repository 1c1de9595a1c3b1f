import type { ExecutionContext } from "ava"
import { listActorPaths } from "../../../lab/interact.ts"
import type { ActorSystem } from "../../../supervision/system.ts"

/** Returns the paths of all actors that exist now, with the root. */
export const listVictims = async (system: ActorSystem): Promise<readonly string[]> =>
  listActorPaths(await system.snapshot())

/** Crashes one of the actors that exist now. Any natural number is a valid choice. */
export async function killAny(system: ActorSystem, choice: number): Promise<void> {
  const victims = await listVictims(system)
  await system.kill(victims[choice % victims.length] ?? "")
}

/** A simulated cluster, and what happens to it. */
export interface Story {
  /** The process whose actors crash. */
  readonly system: ActorSystem
  /** Each step changes something, and waits for the effect. It calls `crash` at the least convenient moment, and can spare one actor. */
  readonly steps: Readonly<Record<string, (crash: (spared?: string) => Promise<void>) => Promise<void>>>
  /** Returns what a client, a router or an operator sees, as plain data. */
  observe(): Promise<unknown>
}

/**
 * Plays the story without a crash, and notes each actor that ever exists. Then plays it once for each of them, which crashes in
 * every step. After each step, the user must see the same as without the crashes. Returns those views, by step.
 */
export async function compareCrashes(t: ExecutionContext, begin: () => Promise<Story>) {
  const victims = new Set<string>()
  const expected = await play(await begin(), async (system) => {
    for (const path of await listVictims(system)) victims.add(path)
  })

  for (const path of victims) {
    let kills = 0
    const views = await play(await begin(), async (system, spared) => {
      if (path !== spared && (await system.kill(path))) kills++
    })
    t.true(kills > 0, path)
    t.deepEqual({ [path]: views }, { [path]: expected })
  }
  t.log(`crashed ${[...victims].join(" ")}`)
  return expected
}

async function play(
  story: Story,
  crash: (system: ActorSystem, spared?: string) => Promise<void>,
): Promise<Record<string, unknown>> {
  const views: Record<string, unknown> = {}
  for (const [name, step] of Object.entries(story.steps)) {
    await step((spared) => crash(story.system, spared))
    views[name] = await story.observe()
  }
  return views
}
