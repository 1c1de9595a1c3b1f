import test from "ava"
import * as fc from "fast-check"
import { matchesPrefixFilter, parsePrefixFilter, type PrefixFilter } from "../../../../protocols/bgp/import-filter.ts"
import { decodeBgpMessage } from "../../../../protocols/bgp/packet.ts"
import {
  createAdjRibIn,
  type ImportContext,
  importUpdate,
  type ImportRejection,
  importRejections,
} from "../../../../protocols/bgp/rib-in.ts"
import type { ReceivedUpdate } from "../../../../protocols/bgp/update.ts"
import type { PathAttributes } from "../../../../protocols/bgp/attributes.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { parsePrefix, type Prefix } from "../../../../protocols/prefix.ts"

const range = (text: string): PrefixFilter => {
  const parsed = parsePrefixFilter(text)
  if (!parsed.ok) throw new Error(parsed.error)
  return parsed.value
}
const prefix = (text: string): Prefix => {
  const parsed = parsePrefix(text)
  if (parsed === undefined) throw new Error(text)
  return parsed
}
const context: ImportContext = {
  myASN: 64512,
  peerASN: 64513,
  local: "192.0.2.1" as Ip,
  families: ["ipv4", "ipv6"],
  extendedNextHop: false,
}
const everything = { accept: [range("0.0.0.0/0+"), range("::/0+")], maximum: 100 }
const plain: PathAttributes = {
  origin: "igp",
  asPath: [{ type: "sequence", asns: [64513] }],
  nextHop: "192.0.2.2" as Ip,
}
const update = (nlri: readonly string[], more: Partial<ReceivedUpdate> = {}): ReceivedUpdate => ({
  kind: "update",
  withdrawn: [],
  attributes: plain,
  nlri: nlri.map(prefix),
  errors: [],
  ...more,
})

for (const [text, inside, outside] of [
  ["0.0.0.0/0", ["0.0.0.0/0"], ["0.0.0.0/1", "10.0.0.0/8", "::/0"]],
  ["0.0.0.0/0+", ["0.0.0.0/0", "10.0.0.0/8", "192.0.2.1/32"], ["::/0"]],
  ["10.0.0.0/8", ["10.0.0.0/8"], ["10.0.0.0/9", "10.0.0.0/7", "11.0.0.0/8"]],
  ["10.0.0.0/8{16,24}", ["10.1.0.0/16", "10.255.3.0/24"], ["10.0.0.0/8", "10.1.2.128/25", "11.1.0.0/16"]],
  ["2001:db8::/32+", ["2001:db8::/32", "2001:db8:1::/48"], ["2001:db9::/32", "2000::/3"]],
] as const)
  test(`filter ${text}`, (t) => {
    for (const one of inside) t.true(matchesPrefixFilter(range(text), prefix(one)), one)
    for (const one of outside) t.false(matchesPrefixFilter(range(text), prefix(one)), one)
  })

for (const [text, error] of [
  ["", '"" is not a prefix'],
  ["10.0.0.0", '"10.0.0.0" is not a prefix'],
  ["10.0.0.0/33", '"10.0.0.0/33" is not a prefix'],
  ["10.0.0.1/8", '"10.0.0.1/8" has host bits set; use 10.0.0.0/8'],
  [
    "10.0.0.0/8{4,24}",
    '"10.0.0.0/8{4,24}" has an invalid prefix length range: {min,max} must satisfy 8 <= min <= max <= 32',
  ],
  [
    "10.0.0.0/8{24,16}",
    '"10.0.0.0/8{24,16}" has an invalid prefix length range: {min,max} must satisfy 8 <= min <= max <= 32',
  ],
  [
    "10.0.0.0/8{16,33}",
    '"10.0.0.0/8{16,33}" has an invalid prefix length range: {min,max} must satisfy 8 <= min <= max <= 32',
  ],
  ["10.0.0.0/8 le 24", '"10.0.0.0/8 le 24" is not a prefix'],
] as const)
  test(`an invalid filter is rejected: ${text}`, (t) => {
    const parsed = parsePrefixFilter(text)
    t.is(parsed.ok ? "" : parsed.error, error)
  })

test("UPDATEs add, replace and withdraw routes", (t) => {
  const rib = createAdjRibIn()
  t.true(importUpdate(rib, update(["10.0.0.0/8", "0.0.0.0/0"]), everything, context).hasChanged)
  t.deepEqual(rib.routes.get("10.0.0.0/8"), {
    prefix: prefix("10.0.0.0/8"),
    nextHop: "192.0.2.2" as Ip,
    asPath: [{ type: "sequence", asns: [64513] }],
    origin: "igp",
    med: 0,
    localPref: 100,
  })
  importUpdate(
    rib,
    update(["10.0.0.0/8"], { attributes: { ...plain, multiExitDisc: 7, localPref: 500 } }),
    everything,
    context,
  )
  t.like(rib.routes.get("10.0.0.0/8"), { med: 7, localPref: 100 }, "LOCAL_PREF of an external peer is ignored")
  t.true(importUpdate(rib, update([], { withdrawn: [prefix("10.0.0.0/8")] }), everything, context).hasChanged)
  t.deepEqual([...rib.routes.keys()], ["0.0.0.0/0"])
  t.false(importUpdate(rib, update([], { withdrawn: [prefix("10.0.0.0/8")] }), everything, context).hasChanged)
})

test("an internal peer's LOCAL_PREF counts; without one it is 100", (t) => {
  const rib = createAdjRibIn()
  const internal = { ...context, peerASN: 64512 }
  importUpdate(
    rib,
    update(["10.0.0.0/8"], { attributes: { ...plain, asPath: [], localPref: 5 } }),
    everything,
    internal,
  )
  importUpdate(rib, update(["10.0.0.0/9"], { attributes: { ...plain, asPath: [] } }), everything, internal)
  t.deepEqual(
    [...rib.routes.values()].map(({ localPref }) => localPref),
    [5, 100],
  )
})

test("an IPv6 route is stored with its link-local next hop, and withdrawn", (t) => {
  const rib = createAdjRibIn()
  const mpReach = {
    family: "ipv6",
    nextHop: "2001:db8::2" as Ip,
    linkLocal: "fe80::2" as Ip,
    nlri: [prefix("2001:db8:7::/48"), prefix("::/0")],
  } as const
  const { nextHop: _, ...rest } = plain
  importUpdate(rib, update([], { attributes: { ...rest, mpReach } }), everything, context)
  t.like(rib.routes.get("::/0"), { nextHop: "2001:db8::2", linkLocal: "fe80::2" })
  const mpUnreach = { family: "ipv6", withdrawn: [prefix("::/0")] } as const
  importUpdate(rib, update([], { attributes: { mpUnreach } }), everything, context)
  t.deepEqual([...rib.routes.keys()], ["2001:db8:7::/48"])
})

const v6 = (nextHop: string, ...nlri: string[]): Partial<ReceivedUpdate> => ({
  attributes: {
    origin: "igp",
    asPath: [],
    mpReach: { family: "ipv6", nextHop: nextHop as Ip, nlri: nlri.map(prefix) },
  },
})
const loop = [{ type: "sequence", asns: [64513, 64512] }] as const
for (const [reason, input, change] of [
  ["filtered", update(["11.0.0.0/8"]), { policy: { accept: [range("10.0.0.0/8+")], maximum: 9 } }],
  ["martian", update(["127.0.0.0/8"]), {}],
  ["martian", update(["224.0.0.0/4"]), {}],
  ["martian", update([], v6("2001:db8::2", "fe80::/10")), {}],
  ["family", update([], v6("2001:db8::2", "2001:db8:7::/48")), { context: { ...context, families: ["ipv4"] } }],
  ["loop", update(["10.0.0.0/8"], { attributes: { ...plain, asPath: loop } }), {}],
  ["next-hop", update(["10.0.0.0/8"], { attributes: { ...plain, nextHop: "192.0.2.1" as Ip } }), {}],
  ["next-hop", update(["10.0.0.0/8"], { attributes: { ...plain, nextHop: "0.0.0.0" as Ip } }), {}],
  ["next-hop", update(["10.0.0.0/8"], { attributes: { ...plain, nextHop: "224.0.0.5" as Ip } }), {}],
  ["next-hop", update([], v6("::ffff:192.0.2.2".slice(7), "2001:db8:7::/48")), {}],
  ["maximum", update(["10.0.0.0/8"]), { policy: { ...everything, maximum: 0 } }],
] as const satisfies readonly (readonly [ImportRejection, ReceivedUpdate, object])[])
  test(`rejected, ${reason}: ${JSON.stringify([...input.nlri, ...(input.attributes.mpReach?.nlri ?? [])].map(({ text }) => text))} by ${input.attributes.nextHop ?? input.attributes.mpReach?.nextHop}`, (t) => {
    const rib = createAdjRibIn()
    const { policy = everything, context: around = context } = change as {
      policy?: typeof everything
      context?: ImportContext
    }
    t.false(importUpdate(rib, input, policy, around).hasChanged)
    t.is(rib.routes.size, 0)
    t.deepEqual(
      importRejections.filter((one) => rib.rejected[one] > 0),
      [reason],
    )
  })

test("a route that is no longer accepted is removed", (t) => {
  const rib = createAdjRibIn()
  importUpdate(rib, update(["10.0.0.0/8"]), everything, context)
  t.true(
    importUpdate(rib, update(["10.0.0.0/8"], { attributes: { ...plain, asPath: loop } }), everything, context)
      .hasChanged,
  )
  t.is(rib.routes.size, 0)
})

test("an IPv4 route with an IPv6 next hop is accepted only if that was negotiated (RFC 8950)", (t) => {
  const mpReach = { family: "ipv4", nextHop: "fe80::2" as Ip, nlri: [prefix("10.0.0.0/8")] } as const
  const input = update([], { attributes: { origin: "igp", asPath: [], mpReach } })
  const rib = createAdjRibIn()
  importUpdate(rib, input, everything, context)
  t.is(rib.rejected["next-hop"], 1)
  importUpdate(rib, input, everything, { ...context, extendedNextHop: true })
  t.is(rib.routes.get("10.0.0.0/8")?.nextHop, "fe80::2" as Ip)
})

test("at the prefix limit, new routes are dropped, existing ones can change, and withdrawals free capacity", (t) => {
  const rib = createAdjRibIn()
  const policy = { ...everything, maximum: 2 }
  t.deepEqual(importUpdate(rib, update(["10.0.0.0/8", "11.0.0.0/8"]), policy, context), { hasChanged: true })
  t.deepEqual(importUpdate(rib, update(["12.0.0.0/8"]), policy, context), {
    hasChanged: false,
    exceeded: "ipv4",
  })
  t.true(rib.isOverLimit)
  t.true(
    importUpdate(rib, update(["11.0.0.0/8"], { attributes: { ...plain, multiExitDisc: 3 } }), policy, context)
      .hasChanged,
  )
  importUpdate(rib, update(["13.0.0.0/8"], { withdrawn: [prefix("10.0.0.0/8")] }), policy, context)
  t.deepEqual([...rib.routes.keys()], ["11.0.0.0/8", "13.0.0.0/8"])
})

test("a malformed UPDATE withdraws its routes (RFC 7606)", (t) => {
  const rib = createAdjRibIn()
  importUpdate(rib, update(["10.0.0.0/8"]), everything, context)
  // ORIGIN 7, AS_PATH empty, NEXT_HOP, 10.0.0.0/8.
  const body = [0, 0, 0, 14, 0x40, 1, 1, 7, 0x40, 2, 0, 0x40, 3, 4, 192, 0, 2, 2, 8, 10]
  const message = Uint8Array.from([...Array.from({ length: 16 }, () => 255), 0, 19 + body.length, 2, ...body])
  const decoded = decodeBgpMessage(message, { fourOctet: true })
  if (!decoded.ok || decoded.value.kind !== "update") return t.fail()
  t.true(importUpdate(rib, decoded.value, everything, context).hasChanged)
  t.is(rib.routes.size, 0)
  t.is(rib.rejected.malformed, 1)
})

test("no UPDATE bypasses the prefix limit or the filter", async (t) => {
  const anyPrefix = fc
    .tuple(fc.ipV4(), fc.integer({ min: 0, max: 32 }))
    .map(([address, length]) => prefix(`${address}/${length}`))
  const some = fc.array(anyPrefix, { maxLength: 30 })
  const policy = { accept: [range("0.0.0.0/1+")], maximum: 5 }
  await fc.assert(
    fc.property(fc.array(fc.tuple(some, some), { maxLength: 8 }), (updates) => {
      const rib = createAdjRibIn()
      for (const [nlri, withdrawn] of updates) importUpdate(rib, { ...update([]), nlri, withdrawn }, policy, context)
      return (
        rib.routes.size <= 5 &&
        rib.routes.values().every((route) => policy.accept.some((a) => matchesPrefixFilter(a, route.prefix)))
      )
    }),
  )
  t.pass()
})
