import { setTimeout } from "node:timers/promises"
import type { BgpCommand, RouteGroup, BgpSessionReport } from "../../../actors/session/messages.ts"
import { createActorRef } from "../../../supervision/system.ts"
import { type Speaker, startSpeaker } from "../../support/session/system.ts"
import { until } from "../../support/until.ts"
import { type BfdMonitor, watch } from "./bfd.ts"
import { birdRouter } from "./bird.ts"
import { frrRouter } from "./frr.ts"
import { gobgpRouter } from "./gobgp.ts"
import { addSite } from "./network.ts"
import { openbgpdRouter } from "./openbgpd.ts"
import type { Neighbor, Router, RouterName, SeenRoute } from "./router.ts"
import { desiredPeer, keyOf, names, neighborOf, routesOf, type VariantName, variants } from "./variants.ts"

/** One session with one router, as passed to a feature's check. */
export interface Session {
  readonly router: Router
  readonly neighbor: Neighbor
  readonly internal: boolean
  report(): BgpSessionReport | undefined
  route(prefix: string): SeenRoute | undefined
  /** Replaces the routes of this session only. */
  readonly want: (...routes: readonly RouteGroup[]) => void
  /** Waits for the condition. Fails with `what` after `boundMs`. */
  until(what: string, condition: () => boolean, boundMs?: number): Promise<unknown>
}

let lastPollSlot = Promise.resolve()

/** Spaces out router queries. They block this thread, which also has to deliver the speakers' messages. */
const nextPollSlot = (): Promise<void> => (lastPollSlot = lastPollSlot.then(() => setTimeout(20)))

export const pathOf = ({ router, neighbor }: Session) => ({
  name: keyOf(router, neighbor),
  peer: neighbor.theirAddress,
  local: neighbor.ourAddress,
})

/**
 * Four routers and two speakers. Graceful restart needs its own speaker, whose thread is killed. The speakers run in worker
 * threads, because router queries block this one.
 */
export class Testbed {
  readonly routers: readonly Router[]
  readonly speakers: Readonly<Record<"main" | "restart", Speaker>>
  bfdMonitor: BfdMonitor | undefined
  readonly #sessions = new Map<string, Session>()
  readonly #done = new Map<string, Promise<void>>()
  readonly #routes = new Map<string, readonly RouteGroup[]>()

  constructor() {
    this.routers = [birdRouter(addSite()), frrRouter(addSite()), gobgpRouter(addSite()), openbgpdRouter(addSite())]
    this.speakers = {
      main: startSpeaker({ thread: true, config: { retry: { firstMs: 100, maxMs: 1_000 }, drainMs: 8_000 } }),
      restart: startSpeaker({ thread: true, config: { retry: { firstMs: 100, maxMs: 1_000 } } }),
    }
    for (const router of this.routers) {
      let index = 0
      for (const variant of names)
        for (const internal of [false, true]) {
          const neighbor = neighborOf(router, variant, internal, index)
          if (neighbor === undefined) continue
          index++
          const session = this.#session(router, neighbor)
          this.#sessions.set(keyOf(router, neighbor), session)
          const { stay, go } = routesOf(neighbor)
          this.#routes.set(keyOf(router, neighbor), [stay, go])
        }
    }
  }

  #session(router: Router, neighbor: Neighbor): Session {
    const key = keyOf(router, neighbor)
    const report = (): BgpSessionReport | undefined => this.speakerOf(neighbor).session(key)
    return {
      router,
      neighbor,
      internal: neighbor.internal,
      report,
      route: (prefix) => router.route(prefix),
      want: (...routes) => {
        this.#routes.set(key, routes)
        this.publish(neighbor.gracefulRestart ? "restart" : "main")
      },
      until: (what, condition, boundMs = 90_000) =>
        until(
          () => nextPollSlot().then(condition),
          () => `${key}: ${what}: ${JSON.stringify([report(), router.describe(neighbor)])}`,
          boundMs,
        ),
    }
  }

  speakerOf({ gracefulRestart }: Neighbor): Speaker {
    return this.speakers[gracefulRestart ? "restart" : "main"]
  }

  /** Sends the current set of peers and routes to a speaker. */
  publish(to: "main" | "restart"): void {
    const sessions = [...this.#sessions.values()]
    const mine = sessions.filter(({ neighbor }) => this.speakerOf(neighbor) === this.speakers[to])
    this.speakers[to].want(
      ...mine.map(({ router, neighbor }) =>
        desiredPeer(router, neighbor, this.#routes.get(keyOf(router, neighbor)) ?? []),
      ),
    )
  }

  async start(): Promise<void> {
    await Promise.all(
      this.routers.map((router) =>
        router.start([...this.#sessions.values()].flatMap((one) => (one.router === router ? [one.neighbor] : []))),
      ),
    )
    this.publish("main")
    this.publish("restart")
    this.watchPaths()
  }

  /** Runs `act` once for all sessions, when the first one gets there. */
  once(what: string, act: () => Promise<void>): Promise<void> {
    const done = this.#done.get(what) ?? act()
    this.#done.set(what, done)
    return done
  }

  all(variant: VariantName): readonly Session[] {
    return [...this.#sessions.values()].filter(({ neighbor }) => neighbor.variant === variant)
  }

  /** Starts BFD for the sessions that use it, and forwards its path states to BGP. */
  watchPaths(): void {
    const paths = this.all("bfd").map((session) => pathOf(session))
    const bgp = createActorRef<BgpCommand>("/speaker/bgp")
    this.bfdMonitor = watch(paths, (published) =>
      this.speakers.main.system.send(bgp, { kind: "bfd-states", states: published }),
    )
  }

  /** Returns undefined if the router does not support the variant, or if the variant does not apply. */
  session(router: RouterName, variant: VariantName, internal: boolean): Session | string {
    const found = this.#sessions.get(`${router}_${variant}_${internal ? "internal" : "external"}`)
    if (found !== undefined) return found
    const lack = this.routers.find(({ name }) => name === router)?.lacks(variants[variant])
    return lack === undefined ? "external peers only" : `peer has ${lack}`
  }

  async stop(): Promise<void> {
    await this.bfdMonitor?.system.stop()
    await Promise.all(Object.values(this.speakers).map(({ system }) => system.stop()))
    await Promise.all(this.routers.map((router) => router.stop()))
  }
}
