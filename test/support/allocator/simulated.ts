import assert from "node:assert/strict"
import type { ExecutionContext } from "ava"
import type { ParsedService } from "../../../config/objects.ts"
import { simulate } from "../../../supervision/simulator/environment.ts"
import { disk } from "../history/disk.ts"
import { MemoryConfigMap } from "../memory-config-map.ts"
import type { PoolSpecs } from "../pools.ts"
import { service } from "../service.ts"
import { startController } from "./running.ts"
import type { ControllerCommand } from "../../../actors/controller.ts"
import { createActorRef } from "../../../supervision/system.ts"

/**
 * Starts a controller with retention and probes on virtual time. Services are in the namespace `ns`. After the test it
 * checks that no address was assigned twice.
 */
export async function startSimulatedController(t: ExecutionContext, pools: PoolSpecs, durationMs = 3_600_000) {
  const simulator = simulate(1)
  const [store, history] = [new MemoryConfigMap(), disk()]
  const environment = simulator.environment("controller")
  const sleep = (ms: number) =>
    new Promise<undefined>((resolve) => void environment.timers.after(ms, () => resolve(undefined)))
  const lease = { renewMs: 0 }
  const running = startController(pools, {
    environment,
    history: history.files,
    retention: { durationMs, store },
    renewLease: () => sleep(lease.renewMs),
  })
  const { api, system } = running

  const advance = async (ms = 50) => {
    await Promise.resolve() // The watches deliver changes in a microtask.
    await simulator.runFor(ms)
  }
  const settle = <T>(promise: Promise<T>) => simulator.settle(promise, { withinMs: 60_000 })
  const addressOf = (name: string) => running.addresses(`ns/${name}`)

  t.teardown(async () => {
    await settle(system.stop())
    assert.deepEqual(running.duplicates, [])
  })
  await advance()

  return {
    ...running,
    sleep,
    lease,
    store,
    history,
    environment,
    advance,
    addressOf,
    metrics: () => settle(running.metrics()),

    create: async (name: string, facts: Partial<ParsedService> = {}) => {
      api.putService(service(`ns/${name}`, facts))
      await advance()
      return addressOf(name)
    },

    remove: async (...names: readonly string[]) => {
      for (const name of names) {
        api.deleteService(`ns/${name}`)
        await advance()
      }
    },

    /** Stops all of the controller's actors, calls `whileDown`, and starts them with empty state. */
    restart: async (whileDown?: () => void) => {
      const controller = createActorRef<ControllerCommand>("/controller")
      await settle(
        system.ask<ControllerCommand, unknown>(controller, (replyTo) => ({ kind: "stand-by", replyTo }), 30_000),
      )
      whileDown?.()
      system.send<ControllerCommand>(controller, { kind: "lead" })
      await advance(1_000)
    },

    annotatePools: async (annotations: Readonly<Record<string, string>>) => {
      api.configure({ pools: api.configuration.pools.map((pool) => ({ ...pool, annotations })) })
      await advance()
    },

    warnings: () =>
      api.events.flatMap(({ type, reason, message }) => (type === "Warning" ? `${reason}: ${message}` : [])),
  }
}
