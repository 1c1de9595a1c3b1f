import type { Log } from "../../../common/log.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { Actor, ActorContext, SupervisionPolicy } from "../../../supervision/actor.ts"
import type { ActorTreeNode } from "../../../supervision/introspection.ts"
import { createRealEnvironment } from "../../../supervision/real-environment.ts"
import { type Simulator, simulate } from "../../../supervision/simulator/environment.ts"
import { startActorSystem, type ActorSystem } from "../../../supervision/system.ts"

interface Line {
  readonly level: string
  readonly message: string
  readonly fields: Readonly<Record<string, unknown>>
}

/** Returns a log that records its lines instead of printing them. */
export function recordingLog(): Log & { readonly lines: Line[] } {
  const lines: Line[] = []
  const at =
    (level: string) =>
    (message: string, fields: Readonly<Record<string, unknown>> = {}) =>
      void lines.push({ level, message, fields })
  return { lines, debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") }
}

export interface Running {
  readonly system: ActorSystem
  readonly log: ReturnType<typeof recordingLog>
}

export function start(): Running {
  const log = recordingLog()
  const system = startActorSystem({
    name: "test",
    environment: createRealEnvironment(),
    log,
  })
  return { system, log }
}

/** Resolves after all ready callbacks have run. */
export async function settled(): Promise<void> {
  for (let iteration = 0; iteration < 20; iteration++) await new Promise((resolve) => setImmediate(resolve))
}

/** A message that is a function, which the scripted actor runs with its context. */
export type Inside = (context: ActorContext<Inside>) => void | Promise<void>
export function scripted(options: {
  readonly supervision?: SupervisionPolicy
  readonly start?: Inside
  readonly stop?: () => void | Promise<void>
}): Actor<undefined, undefined, Inside> {
  const { supervision, start, stop } = options
  return omitUndefined({
    kind: "scripted",
    supervision,
    async start(_config, context) {
      await start?.(context)
      return undefined
    },
    receive(_state, run, context) {
      return run(context) as undefined
    },
    stop,
  })
}

export interface Simulated extends Running {
  readonly sim: Simulator
}
export function simulated(seed = 1): Simulated {
  const sim = simulate(seed)
  const log = recordingLog()
  const environment = sim.environment("host")
  const system = startActorSystem({ name: "test", environment, log })
  return { sim, system, log }
}

/** Returns the tree node at a path. */
export async function nodeAt({ system }: Running, path: string): Promise<ActorTreeNode | undefined> {
  const find = (node: ActorTreeNode): ActorTreeNode | undefined =>
    node.path === path ? node : node.children.map(find).find((found) => found !== undefined)
  return find(await system.snapshot())
}
