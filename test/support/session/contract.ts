import test, { type ExecutionContext } from "ava"
import type { BgpCommand, DesiredBgpPeer, RouteGroup, RoutesReport } from "../../../actors/session/messages.ts"
import { createActorRef } from "../../../supervision/system.ts"
import type { Speaker } from "./system.ts"
import { until } from "../until.ts"

// Tests of the backend contract in `actors/session/README.md`.

/** A BGP backend and its router. */
export interface Backend {
  readonly speaker: Speaker
  /** Returns the router as a desired peer with these routes. */
  readonly router: (...routes: RouteGroup[]) => DesiredBgpPeer
  /** Makes the router drop all sessions. It accepts new ones. */
  readonly lose: () => void
  /** Returns the router's prefixes, sorted. */
  readonly routes: () => readonly string[]
}

const group = (localPref: number, communities: string[], ...prefixes: string[]): RouteGroup => ({
  localPref,
  communities,
  prefixes,
})

/** Declares the tests for one backend. `start` must return a router without a session. */
export function testBackendContract(
  name: string,
  start: (t: ExecutionContext) => Promise<Backend>,
  boundMs = 30_000,
): void {
  test.serial(
    `${name}: all routes are advertised, route changes keep the session up, and a session loss is reported`,
    async (t) => {
      const { speaker, router, lose, routes } = await start(t)
      t.timeout(10 * boundMs)
      await until(() => speaker.reports.length > 0, "answered at once", boundMs)
      t.deepEqual(speaker.reports[0]?.sessions, [])
      const session = () => speaker.session("router")
      const complete = (count: number) => () =>
        session()?.state === "established" && session()?.prefixesSent === count && session()?.prefixesDesired === count

      speaker.want(router(group(0, [], "192.0.2.1/32", "192.0.2.2/32"), group(0, [], "fd00::1/128")))
      await until(complete(2), "both; the third is of another family", boundMs)
      speaker.want(router(group(0, [], "192.0.2.2/32"), group(100, ["1:2"], "192.0.2.2/32", "192.0.2.3/32")))
      await until(() => routes().join() === "192.0.2.2/32,192.0.2.3/32", "at the router", boundMs)
      await until(complete(2), "the prefix in two groups counts once", boundMs)
      t.like(session(), { ups: 1, downs: 0 })

      lose()
      await until(() => session()?.ups === 2 && complete(2)(), "back", boundMs)
      t.is(session()?.downs, 1)
      const down = speaker.reports.flatMap(({ sessions }) => sessions.filter(({ state }) => state !== "established"))
      t.true(down.every(({ prefixesSent }) => prefixesSent === 0))

      speaker.want()
      await until(() => speaker.reports.at(-1)?.sessions.length === 0, "closed", boundMs)
      await until(() => routes().length === 0, "the router has nothing left", boundMs)
    },
  )

  test.serial(
    `${name}: routes are listed on request, reports omit the password, and nothing remains after shutdown`,
    async (t) => {
      const { speaker, router, routes } = await start(t)
      t.timeout(10 * boundMs)
      const routesOf = async (peer: string) => {
        const make = (replyTo: Parameters<typeof routesRequest>[0]) => routesRequest(replyTo, peer)
        const response = await speaker.system.ask<BgpCommand, RoutesReport>(
          createActorRef("/speaker/bgp"),
          make,
          10_000,
        )
        return response.ok ? response.value.groups : undefined
      }

      speaker.want(router(group(7, ["1:2"], "192.0.2.1/32")))
      await until(() => speaker.session("router")?.prefixesSent === 1, "established", boundMs)
      // FRR may send a route before its reloader has finished. Until then, the route is listed as waiting.
      let groups: RoutesReport["groups"] | undefined
      await until(
        async () => {
          groups = await routesOf("router")
          return groups?.[0]?.sent.length === 1
        },
        () => `listed as sent: ${JSON.stringify(groups)}`,
        boundMs,
      )
      t.deepEqual(groups, [{ localPref: 7, communities: ["1:2"], sent: ["192.0.2.1/32"], waiting: [] }])
      t.deepEqual(await routesOf("missing"), [])

      const signed = router()
      speaker.want({ ...signed, session: { ...signed.session, address: "127.0.0.9", password: "hunter2" } })
      await until(() => speaker.session("router")?.address === "127.0.0.9", "the report", boundMs)
      t.is(speaker.session("router")?.transport.authentication, "md5")

      t.true(await speaker.shutDown())
      speaker.want(router(group(0, [], "192.0.2.9/32")))
      await new Promise(setImmediate)
      t.false(JSON.stringify([speaker.reports, speaker.lines]).includes("hunter2"))
      t.false(routes().includes("192.0.2.9/32"))
    },
  )
}

const routesRequest = (replyTo: Extract<BgpCommand, { kind: "routes" }>["replyTo"], name: string): BgpCommand => ({
  kind: "routes",
  name,
  replyTo,
})
