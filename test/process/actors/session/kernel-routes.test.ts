import test, { type ExecutionContext } from "ava"
import type {
  KernelRoute,
  KernelRoutingApi,
  KernelRoutingRule,
  RoutingChange,
} from "../../../../common/host-network.ts"
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import {
  diffKernelState,
  type PeerImports,
  planKernelRoutes,
  type NextHopResolver,
} from "../../../../actors/session/kernel-plan.ts"
import { buildEndOfRib, type UpdateMessage } from "../../../../protocols/bgp/update.ts"
import { buildOpenMessage, defaultCapabilityOffer } from "../../../../protocols/bgp/open.ts"
import type { ReceivedRoute } from "../../../../protocols/bgp/rib-in.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { parsePrefix, type Prefix } from "../../../../protocols/prefix.ts"
import { type FakeConnection, startFakePeer } from "../../../support/session/fake-peer.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

const prefix = (text: string): Prefix => {
  const parsed = parsePrefix(text)
  if (parsed === undefined) throw new Error(text)
  return parsed
}
const route = (text: string, nextHop: string, more: Partial<ReceivedRoute> = {}): ReceivedRoute => ({
  prefix: prefix(text),
  nextHop: nextHop as Ip,
  asPath: [],
  origin: "igp",
  med: 0,
  localPref: 100,
  ...more,
})
const from = (peer: string, ...routes: ReceivedRoute[]): PeerImports => ({
  peer,
  table: 1,
  isExternal: true,
  peerRouterId: "10.0.0.1" as Ip,
  routes,
})
const onLink: NextHopResolver = (gateway) =>
  gateway.startsWith("192.0.2.")
    ? { ok: true, value: { gateway, interfaceIndex: 2 } }
    : { ok: false, error: `no way to ${gateway}` }

test("the best reachable route wins, equal routes use ECMP without duplicates, and tables are separate", (t) => {
  const plan = planKernelRoutes(
    [
      from("a", route("10.0.0.0/8", "192.0.2.1"), route("10.1.0.0/16", "192.0.2.1")),
      from("b", route("10.0.0.0/8", "192.0.2.2"), route("10.1.0.0/16", "203.0.113.9", { localPref: 900 })),
      from("c", route("10.0.0.0/8", "192.0.2.2"), route("10.0.0.0/8", "192.0.2.3", { localPref: 50 })),
      { ...from("d", route("10.0.0.0/8", "192.0.2.4")), table: 2 },
    ],
    [],
    onLink,
  )
  const shown = [...plan.routes.values()].map(({ table, prefix, nextHops }) => [
    table,
    prefix,
    ...nextHops.map(({ gateway }) => gateway),
  ])
  t.deepEqual(shown, [
    [1, "10.0.0.0/8", "192.0.2.1", "192.0.2.2"],
    [1, "10.1.0.0/16", "192.0.2.1"],
    [2, "10.0.0.0/8", "192.0.2.4"],
  ])
  t.deepEqual([plan.unreachable, plan.unreachableError], [1, "no way to 203.0.113.9"])
})

test("the fewest rules cover the addresses, up to the limit", (t) => {
  const hosts = (count: number, step: number): string[] =>
    Array.from({ length: count }, (_, i) => `10.${(i * step) >> 16}.${((i * step) >> 8) & 255}.${(i * step) & 255}/32`)
  const rules = (...prefixes: string[]) => planKernelRoutes([], [{ table: 7, prefixes }], onLink)
  t.deepEqual(
    [...rules(...hosts(256, 1), "2001:db8::1/128").rules.values()],
    [
      { from: "10.0.0.0/24", table: 7, priority: 17_900 },
      { from: "2001:db8::1/128", table: 7, priority: 17_900 },
    ],
  )
  const pods = planKernelRoutes([], [{ table: 7, prefixes: ["192.0.2.1/32"], sources: ["10.244.1.0/24"] }], onLink)
  t.deepEqual(
    [...pods.rules.values()],
    [
      { from: "10.244.1.0/24", table: 254, priority: 17_899, suppressPrefixLength: 0 },
      { from: "10.244.1.0/24", table: 7, priority: 17_900 },
      { from: "192.0.2.1/32", table: 7, priority: 17_900 },
    ],
  )
  const apart = rules(...hosts(1_030, 2))
  t.deepEqual([apart.rules.size, apart.omittedRules], [1_024, 6])
})

test("the diff adds routes before it removes any, and skips unchanged ones", (t) => {
  const kernelRoute = (prefix: string, ...gateways: string[]): KernelRoute => ({
    table: 1,
    prefix,
    metric: 20,
    nextHops: gateways.map((gateway) => ({ gateway, interfaceIndex: 2 })),
  })
  const rule = (from: string): KernelRoutingRule => ({ from, table: 1, priority: 17_900 })
  const state = (routes: KernelRoute[], rules: KernelRoutingRule[]) => ({
    routes: new Map(routes.map((one) => [one.prefix, one])),
    rules: new Map(rules.map((one) => [one.from, one])),
  })
  const now = state([kernelRoute("a", "1", "2"), kernelRoute("b", "1"), kernelRoute("c", "1")], [rule("x"), rule("y")])
  const wanted = state(
    [kernelRoute("a", "2", "1"), kernelRoute("b", "2"), kernelRoute("d", "1")],
    [rule("y"), rule("z")],
  )
  const changes = diffKernelState(now, wanted).map(
    (change) => `${change.kind} ${"route" in change ? change.route.prefix : change.rule.from}`,
  )
  t.deepEqual(changes, ["set-route b", "set-route d", "set-rule z", "remove-rule x", "remove-route c"])
  t.deepEqual(diffKernelState(now, now), [])
})

/** An in-memory kernel that can reject selected changes. */
class FakeKernel implements KernelRoutingApi {
  readonly routes = new Map<string, KernelRoute>()
  readonly rules = new Map<string, KernelRoutingRule>()
  refuses: (change: RoutingChange) => string | undefined = () => undefined

  listOwned() {
    return { ok: true, value: { routes: [...this.routes.values()], rules: [...this.rules.values()] } } as const
  }
  apply(changes: readonly RoutingChange[]) {
    return changes.map((change) => {
      const message = this.refuses(change)
      if (message !== undefined) return { ok: false, error: { code: "EPERM", message } } as const
      if (change.kind === "set-route") this.routes.set(change.route.prefix, change.route)
      else if (change.kind === "remove-route") this.routes.delete(change.route.prefix)
      else if (change.kind === "set-rule") this.rules.set(change.rule.from, change.rule)
      else this.rules.delete(change.rule.from)
      return { ok: true, value: undefined } as const
    })
  }
  reach(_address: string) {
    return { ok: true, value: { interfaceIndex: 2 } } as const
  }
}

const announce = (...prefixes: string[]): UpdateMessage => ({
  kind: "update",
  withdrawn: [],
  attributes: { origin: "igp", asPath: [{ type: "sequence", asns: [64513] }], nextHop: "192.0.2.2" as Ip },
  nlri: prefixes.map(prefix),
})
const withdraw = (...prefixes: string[]): UpdateMessage => ({
  kind: "update",
  withdrawn: prefixes.map(prefix),
  attributes: {},
  nlri: [],
})

async function stage(t: ExecutionContext, maximum: number, ...first: string[]) {
  const kernel = new FakeKernel()
  const fake = await startFakePeer({
    answer(message, connection: FakeConnection) {
      if (message.kind === "open") {
        connection.send(
          buildOpenMessage(64513, 90, "192.0.2.200" as Ip, { ...defaultCapabilityOffer, routeRefresh: true }),
        )
        connection.send({ kind: "keepalive" })
        connection.send(announce(...first))
        connection.send(buildEndOfRib("ipv4"))
      }
    },
  })

  const speaker = startSpeaker({ parts: { routing: kernel } })
  t.teardown(async () => {
    await speaker.system.stop()
    fake.close()
  })

  const peer: DesiredBgpPeer = {
    name: "a",
    session: {
      myASN: 64512,
      peerASN: 64513,
      address: "127.0.0.1",
      port: fake.port,
      holdSeconds: 90,
      import: { prefixes: ["0.0.0.0/0+"], maximum, beyondMaximum: "warn", table: 1790 },
    },
    routes: [{ localPref: 0, communities: [], prefixes: ["198.51.100.7/32"] }],
  }
  return { kernel, fake, speaker, peer }
}

test.serial("a change that the kernel rejects is reported and retried, and the others are applied", async (t) => {
  const { kernel, speaker, peer } = await stage(t, 10, "10.1.0.0/16", "10.2.0.0/16")
  kernel.refuses = (change) =>
    change.kind === "set-route" && change.route.prefix === "10.1.0.0/16" ? "setting route 10.1.0.0/16: no" : undefined
  speaker.want(peer)
  await until(() => kernel.routes.has("10.2.0.0/16") && kernel.rules.has("198.51.100.7/32"), "the rest")
  await until(() => speaker.reports.at(-1)?.kernel?.failed === 1, "the report")
  t.like(speaker.reports.at(-1)?.kernel, { routes: 1, rules: 1, error: "setting route 10.1.0.0/16: no" })
  kernel.refuses = () => undefined
  await until(() => kernel.routes.has("10.1.0.0/16"), "tried again")
  await until(() => speaker.reports.at(-1)?.kernel?.routes === 2, "reported")
  t.is(speaker.reports.at(-1)?.kernel?.error, undefined)
  speaker.want()
  await until(() => kernel.routes.size + kernel.rules.size === 0, "nothing is left")
})

test.serial("routes of a previous process are removed; without any peer nothing is changed", async (t) => {
  const kernel = new FakeKernel()
  const left = { table: 1, prefix: "10.9.0.0/16", metric: 20, nextHops: [{ gateway: "192.0.2.1", interfaceIndex: 1 }] }
  kernel.routes.set("10.9.0.0/16", left)
  kernel.rules.set("198.51.100.9/32", { from: "198.51.100.9/32", table: 1, priority: 17_900 })
  const speaker = startSpeaker({ parts: { routing: kernel } })
  await until(() => kernel.routes.size + kernel.rules.size === 0, "removed")
  t.pass()
  await speaker.system.stop()
})

test.serial("routes beyond the limit are dropped, and requested again when there is capacity", async (t) => {
  const { kernel, fake, speaker, peer } = await stage(t, 2, "10.1.0.0/16", "10.2.0.0/16", "10.3.0.0/16")
  speaker.want(peer)
  await until(() => kernel.routes.size === 2, "two of them")
  await until(() => speaker.session("a")?.imported?.surplus === true, "the report")
  t.like(speaker.session("a")?.imported, { accepted: 2, maximum: 2 })
  t.is(speaker.session("a")?.imported?.rejected.maximum, 1)
  fake.connections[0]?.send(withdraw("10.1.0.0/16"))
  await until(
    () => fake.connections[0]?.messages.some(({ kind }) => kind === "route-refresh") === true,
    "the ROUTE-REFRESH",
  )
  fake.connections[0]?.send(announce("10.2.0.0/16", "10.3.0.0/16"))
  await until(() => [...kernel.routes.keys()].sort().join() === "10.2.0.0/16,10.3.0.0/16", "the rest")
  await until(() => speaker.session("a")?.imported?.surplus === false, "all there is")
  t.pass()
  await speaker.system.stop()
  fake.close()
})

test.serial("a malformed UPDATE withdraws its routes, and the session stays up (RFC 7606)", async (t) => {
  const { kernel, fake, speaker, peer } = await stage(t, 10, "10.1.0.0/16", "10.2.0.0/16")
  speaker.want(peer)
  await until(() => kernel.routes.size === 2, "both")
  // ORIGIN 7 for 10.1.0.0/16.
  const body = [0, 0, 0, 14, 0x40, 1, 1, 7, 0x40, 2, 0, 0x40, 3, 4, 192, 0, 2, 2, 16, 10, 1]
  const message = Uint8Array.from([...Array.from({ length: 16 }, () => 255), 0, 19 + body.length, 2, ...body])
  fake.connections[0]?.socket.write(message)
  await until(() => kernel.routes.size === 1, "one is gone")
  t.deepEqual([...kernel.routes.keys()], ["10.2.0.0/16"])
  await until(() => speaker.session("a")?.imported?.rejected.malformed === 1, "counted")
  t.is(speaker.session("a")?.state, "established")
  await speaker.system.stop()
  t.is(kernel.routes.size + kernel.rules.size, 0, "nothing stays behind")
})
