import test from "ava"
import type { KernelRoute, KernelRoutingRule, RouteLookupResult, RoutingChange } from "../../../common/host-network.ts"
import type { SyscallResult } from "../../../io/outcome.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { type Program, Wire } from "../../support/io/namespaces.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import type { RoutingCommand } from "./programs/routing.ts"

const live = requires(namespaces).serial

const wire = new Wire("routing")
let program: Program | undefined
let requestCount = 0

async function request<T>(command: RoutingCommand): Promise<T> {
  program?.send(command)
  const id = ++requestCount
  const line = await program?.line<{ id: number; answer: T }>((one) => one.id === id)
  if (line === undefined) throw new Error("no program")
  return line.answer
}
type State = { routes: KernelRoute[]; rules: KernelRoutingRule[] }
const ours = async (): Promise<State> => {
  const answer = await request<SyscallResult<State>>({ kind: "ours" })
  if (!answer.ok) throw new Error(answer.error.message)
  return answer.value
}
const apply = (...changes: RoutingChange[]) => request<SyscallResult<void>[]>({ kind: "apply", changes })
const reach = (address: string, device?: string) =>
  request<SyscallResult<RouteLookupResult>>(omitUndefined({ kind: "reach", address, device }))

test.before(async () => {
  wire.up()
  await wire.onHost("ip", "addr", "add", "192.0.2.10/24", "dev", "eth0")
  await wire.onHost("ip", "addr", "add", "2001:db8::10/64", "dev", "eth0", "nodad")
  await wire.onHost("ip", "route", "add", "default", "via", "192.0.2.1")
  program = wire.start(new URL("programs/routing.ts", import.meta.url))
})
test.after.always(() => wire.down())

live("a route lookup distinguishes on-link, via a gateway, unreachable and a foreign source", async (t) => {
  const link = await reach("192.0.2.7")
  t.true(link.ok && link.value.gateway === undefined && link.value.interfaceIndex > 1)
  const far = await reach("203.0.113.5")
  t.is(far.ok ? far.value.gateway : far.error.message, "192.0.2.1")
  const six = await reach("2001:db8::1", "eth0")
  t.true(six.ok && six.value.gateway === undefined)
  t.true((await reach("fe80::1", "eth0")).ok)
  const none = await reach("2001:db8:1::1")
  t.regex(none.ok ? "" : none.error.message, /^cannot look up the route to 2001:db8:1::1: /)
  const own = await reach("192.0.2.10")
  t.is(own.ok ? "" : own.error.message, "192.0.2.10 is an address of this host")
  t.false((await reach("192.0.2.7", "eth7")).ok)
})

live(
  "routes of both families are added, changed and removed, with ECMP and gateways of the other family",
  async (t) => {
    const link = await reach("192.0.2.1")
    const interfaceIndex = link.ok ? link.value.interfaceIndex : 0
    const hop = (gateway: string) => ({ gateway, interfaceIndex })
    const route = (prefix: string, ...gateways: string[]): KernelRoute => ({
      table: 1000,
      prefix,
      metric: 20,
      nextHops: gateways.map(hop),
    })
    const wanted = [
      route("0.0.0.0/0", "192.0.2.1"),
      route("198.51.100.0/24", "192.0.2.1", "192.0.2.2"),
      route("203.0.113.0/24", "2001:db8::1"),
      route("::/0", "2001:db8::1", "2001:db8::2"),
      route("2001:db8:7::/48", "fe80::1"),
    ]
    t.true((await apply(...wanted.map((one) => ({ kind: "set-route", route: one }) as const))).every(({ ok }) => ok))
    const byPrefix = (routes: KernelRoute[]) => routes.toSorted((a, b) => (a.prefix < b.prefix ? -1 : 1))
    t.deepEqual(byPrefix((await ours()).routes), byPrefix(wanted))
    t.regex(
      await wire.onHost("ip", "route", "show", "table", "1000"),
      /^default via 192\.0\.2\.1 dev eth0 proto 179 metric 20/m,
    )
    t.regex(await wire.onHost("ip", "route", "show", "table", "1000"), /^203\.0\.113\.0\/24 via inet6 2001:db8::1/m)

    // Change from several gateways to one and back. Other routes are not affected.
    for (const gateways of [["2001:db8::2"], ["2001:db8::1", "2001:db8::2", "2001:db8::3"]]) {
      const changed = route("::/0", ...gateways)
      t.true((await apply({ kind: "set-route", route: changed })).every(({ ok }) => ok))
      const { routes } = await ours()
      t.is(routes.length, wanted.length)
      t.deepEqual(
        routes.find(({ prefix }) => prefix === "::/0"),
        changed,
      )
    }

    // A foreign route in the same table is ignored.
    await wire.onHost("ip", "route", "add", "198.18.0.0/15", "via", "192.0.2.1", "table", "1000")
    const gone = [...wanted, route("198.18.0.0/15", "192.0.2.1")]
    const removed = await apply(...gone.map((one) => ({ kind: "remove-route", route: one }) as const))
    t.true(
      removed.every(({ ok }) => ok),
      "also the one that is not there",
    )
    t.deepEqual((await ours()).routes, [])
    t.regex(await wire.onHost("ip", "route", "show", "table", "1000"), /^198\.18\.0\.0\/15 via/)
  },
)

live("an invalid route fails without affecting the others", async (t) => {
  const link = await reach("192.0.2.1")
  const interfaceIndex = link.ok ? link.value.interfaceIndex : 0
  const to = (prefix: string, gateway: string) =>
    ({
      kind: "set-route",
      route: { table: 1001, prefix, metric: 20, nextHops: [{ gateway, interfaceIndex }] },
    }) as const
  const [bad, good, nonsense] = await apply(
    to("198.51.100.0/24", "10.9.9.9"),
    to("198.51.100.0/24", "192.0.2.1"),
    to("300.0.0.0/8", "192.0.2.1"),
  )
  t.regex(bad?.ok === false ? bad.error.message : "", /^cannot set route 198\.51\.100\.0\/24 in table 1001: /)
  t.true(good?.ok)
  t.is(nonsense?.ok === false ? nonsense.error.code : "", "EINVAL")
  t.is((await ours()).routes.length, 1)
  await apply({ kind: "remove-route", route: to("198.51.100.0/24", "192.0.2.1").route })
})

live("source rules are added and removed idempotently, and foreign rules stay", async (t) => {
  await wire.onHost("ip", "rule", "add", "from", "198.51.100.9", "lookup", "1000", "priority", "100")
  const rule = (from: string): KernelRoutingRule => ({ from, table: 1000, priority: 17_900 })
  const wanted = [
    rule("198.51.100.7/32"),
    { ...rule("198.51.100.8/32"), table: 254, suppressPrefixLength: 0 },
    rule("2001:db8:7::/64"),
  ]
  for (const kind of ["set-rule", "set-rule"] as const)
    t.true((await apply(...wanted.map((one) => ({ kind, rule: one })))).every(({ ok }) => ok))
  t.deepEqual((await ours()).rules, wanted)
  t.regex(await wire.onHost("ip", "rule"), /^17900:\tfrom 198\.51\.100\.7 lookup 1000 proto 179/m)
  t.regex(await wire.onHost("ip", "rule"), /from 198\.51\.100\.8 lookup main suppress_prefixlength 0 proto 179/)
  for (const kind of ["remove-rule", "remove-rule"] as const)
    t.true((await apply(...wanted.map((one) => ({ kind, rule: one })))).every(({ ok }) => ok))
  t.deepEqual((await ours()).rules, [])
  t.regex(await wire.onHost("ip", "rule"), /from 198\.51\.100\.9 lookup 1000/)
})

live("10,000 routes are added, listed and removed", async (t) => {
  const link = await reach("192.0.2.1")
  const interfaceIndex = link.ok ? link.value.interfaceIndex : 0
  const routes = Array.from({ length: 10_000 }, (_, i) => ({
    table: 1002,
    prefix: `10.${i >> 8}.${i & 255}.0/24`,
    metric: 20,
    nextHops: [{ gateway: "192.0.2.1", interfaceIndex }],
  }))
  t.true((await apply(...routes.map((route) => ({ kind: "set-route", route }) as const))).every(({ ok }) => ok))
  t.is((await ours()).routes.length, 10_000)
  t.true((await apply(...routes.map((route) => ({ kind: "remove-route", route }) as const))).every(({ ok }) => ok))
  t.is((await ours()).routes.length, 0)
})
