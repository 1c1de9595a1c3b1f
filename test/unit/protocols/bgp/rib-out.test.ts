import test from "ava"
import * as fc from "fast-check"
import { decodeBgpMessage, maxBgpMessageLength } from "../../../../protocols/bgp/packet.ts"
import { extractRoutes } from "../../../../protocols/bgp/update.ts"
import {
  type AdjRibOutDiff,
  diffAdjRibOut,
  type RibOutGroup,
  buildUpdates,
  type RibOutContext,
  type AdjRibOutSnapshot,
} from "../../../../protocols/bgp/rib-out.ts"
import { ip, toHex } from "./goldens.ts"
import { isNightly } from "../../../support/requires.ts"

const ebgp: RibOutContext = {
  myASN: 64512,
  peerASN: 64513,
  fourOctet: true,
  limit: maxBgpMessageLength,
  nextHops: {
    ipv4: { kind: "reachable", nextHop: ip("192.0.2.1") },
    ipv6: { kind: "unreachable", reason: "the peer does not support IPv6 unicast" },
  },
}
const ibgp: RibOutContext = { ...ebgp, peerASN: 64512 }
const route = (prefix: string, localPref = 0, communities: readonly string[] = []): RibOutGroup => ({
  localPref,
  communities,
  prefixes: [prefix],
})

/** Returns the UPDATEs for these routes given the peer's routes in `sent`, and updates `sent`. */
function send(routes: readonly RibOutGroup[], sent: Map<string, string>, context: RibOutContext): string[] {
  const summary: string[] = []
  for (const update of buildUpdates(diffAdjRibOut(routes, sent, context), context)) {
    for (const { text } of update.prefixes) {
      if (update.key === undefined) sent.delete(text)
      else sent.set(text, update.key)
    }
    const decoded = decodeBgpMessage(update.bytes, context)
    if (!decoded.ok || decoded.value.kind !== "update") throw new Error("our own UPDATE does not decode")
    const { attributes } = decoded.value
    const { announced, withdrawn } = extractRoutes(decoded.value)
    summary.push(
      [...withdrawn.map(({ text }) => `-${text}`), ...announced.map(({ text }) => `+${text}`)].join(" ") +
        (attributes.localPref === undefined ? "" : ` pref ${attributes.localPref}`) +
        (attributes.communities === undefined ? "" : ` comm ${attributes.communities.join(",")}`),
    )
  }
  return summary
}

test("MetalLB's routes encode to its golden bytes", (t) => {
  const bytes = (context: RibOutContext, ...routes: RibOutGroup[]): string[] =>
    [...buildUpdates(diffAdjRibOut(routes, new Map(), context), context)].map((update) => toHex(update.bytes))
  const marker = "ff".repeat(16)
  t.deepEqual(bytes(ebgp, route("198.51.100.7/32", 100, ["65535:65281"])), [
    `${marker}0037020000001b4001010040020602010000fc00400304c0000201c00804ffffff0120c6336407`,
  ])
  t.deepEqual(bytes({ ...ebgp, fourOctet: false }, route("198.51.100.7/32")), [
    `${marker}002e0200000012400101004002040201fc00400304c000020120c6336407`,
  ])
  t.deepEqual(bytes(ibgp, route("198.51.100.0/24", 100)), [
    `${marker}0030020000001540010100400200400304c00002014005040000006418c63364`,
  ])
})

test("RFC 4271 §5.1.5: LOCAL_PREF always goes to internal peers, even if 0, and never to external ones", (t) => {
  t.deepEqual(send([route("10.0.0.0/24")], new Map(), ibgp), ["+10.0.0.0/24 pref 0"])
  t.deepEqual(send([route("10.0.0.0/24", 300)], new Map(), ebgp), ["+10.0.0.0/24"])
})

test("RFC 6793 §4.2.2: a large AS number to an old peer is AS_TRANS with AS4_PATH", (t) => {
  const context = { ...ebgp, myASN: 4200000000, fourOctet: false }
  const [update] = buildUpdates(diffAdjRibOut([route("10.0.0.0/24")], new Map(), context), context)
  t.true(toHex(update?.bytes ?? new Uint8Array(0)).includes("400204 02015ba0".replace(" ", "")))
  t.true(toHex(update?.bytes ?? new Uint8Array(0)).includes("c011060201fa56ea00"))
})

test("each attribute set gets one UPDATE, and unchanged routes get none", (t) => {
  const sent = new Map<string, string>()
  const routes = [
    route("10.0.0.1/32", 0, ["65000:1"]),
    route("10.0.0.2/32"),
    route("10.0.0.3/32", 0, ["65000:1"]),
    route("10.0.0.4/32"),
  ]
  t.deepEqual(send(routes, sent, ebgp), ["+10.0.0.1/32 +10.0.0.3/32 comm 4259840001", "+10.0.0.2/32 +10.0.0.4/32"])
  t.deepEqual(send(routes, sent, ebgp), [])
  t.deepEqual(send(routes.toReversed(), sent, ebgp), [])
})

test("a changed route is replaced without a withdrawal, and withdrawals follow new routes", (t) => {
  const sent = new Map<string, string>()
  send([route("10.0.0.1/32", 1), route("10.0.0.2/32", 1)], sent, ibgp)
  t.deepEqual(send([route("10.0.0.1/32", 2), route("10.0.0.0/24", 2)], sent, ibgp), [
    "+10.0.0.1/32 +10.0.0.0/24 pref 2",
    "-10.0.0.2/32",
  ])
})

test("a prefix of several advertisements gets the union of communities and the first preference", (t) => {
  t.deepEqual(send([route("10.0.0.1/32", 7, ["1:2"]), route("10.0.0.1/32", 9, ["1:1", "1:2"])], new Map(), ibgp), [
    "+10.0.0.1/32 pref 7 comm 65537,65538",
  ])
})

test("an invalid route is rejected with a reason and withdrawn, and other routes are sent", (t) => {
  const sent = new Map([["10.0.0.9/32", "0 "]])
  const many = Array.from({ length: 1100 }, (_, i) => `65000:${i}`)
  const { refused, announce, withdraw } = diffAdjRibOut(
    [
      route("2001:db8::1/128"),
      route("10.0.0.1/24"),
      route("nonsense"),
      route("10.0.0.9/32", 0, ["65000:1:2:3"]),
      route("10.0.0.8/32", 0, many),
      route("10.0.0.7/32"),
    ],
    sent,
    ebgp,
  )

  t.deepEqual(refused, [
    { prefix: "2001:db8::1/128", reason: "the peer does not support IPv6 unicast" },
    { prefix: "10.0.0.1/24", reason: '"10.0.0.1/24" is not a prefix in canonical CIDR notation' },
    { prefix: "nonsense", reason: '"nonsense" is not a prefix in canonical CIDR notation' },
    { prefix: "10.0.0.9/32", reason: "community 65000:1:2:3 is not of the form 65000:1, 65000:1:2 or rt:65000:1" },
    { prefix: "10.0.0.8/32", reason: "1100 communities do not fit into one UPDATE" },
  ])
  t.deepEqual(
    announce.flatMap(({ prefixes }) => prefixes.map(({ text }) => text)),
    ["10.0.0.7/32"],
  )
  t.deepEqual(
    withdraw.map(({ text }) => text),
    ["10.0.0.9/32"],
  )
})

test("comparing whole groups gives the same result as comparing each prefix", async (t) => {
  const numRuns = isNightly ? 2_000 : 400
  // The hosts are many, because groups that share a prefix are never compared as a whole.
  const someGroup = (communities: readonly string[]) =>
    fc.uniqueArray(fc.integer({ min: 1, max: 90 }), { maxLength: 12 }).map((hosts): RibOutGroup => {
      const prefixes = hosts.map((host) => (host % 5 === 0 ? `2001:db8::${host}/128` : `10.0.0.${host}/32`))
      return { localPref: 0, communities, prefixes: isUnsorted(hosts) ? prefixes : prefixes.sort() }
    })
  const isUnsorted = ([first = 0]: readonly number[]): boolean => first % 30 === 9
  const someSet = fc.tuple(someGroup(["1:1"]), someGroup(["1:2"]), someGroup([]))

  let quick = 0
  await fc.assert(
    fc.property(
      fc.array(someSet, { minLength: 2, maxLength: 6 }),
      fc.constantFrom<RibOutContext["nextHops"]["ipv6"]>(ebgp.nextHops.ipv6, { kind: "family-disabled" }),
      (sets, ipv6) => {
        const context = { ...ebgp, nextHops: { ...ebgp.nextHops, ipv6 } }
        const sent = new Map<string, string>()
        let whole: AdjRibOutSnapshot | undefined
        for (const groups of sets) {
          const slow = diffAdjRibOut(groups, sent, context)
          const diff = diffAdjRibOut(groups, sent, context, whole)
          if (whole !== undefined) quick++

          const send = ({ announce, withdraw }: AdjRibOutDiff): string =>
            JSON.stringify([
              announce.flatMap(({ key, prefixes }) => prefixes.map(({ text }) => `${text} ${key}`)).sort(),
              withdraw.map(({ text }) => text).sort(),
            ])
          if (send(diff) !== send(slow) || diff.wanted !== slow.wanted) return false
          if (JSON.stringify(diff.refused) !== JSON.stringify(slow.refused)) return false

          for (const { key, prefixes } of diff.announce) for (const { text } of prefixes) sent.set(text, key)
          for (const { text } of diff.withdraw) sent.delete(text)
          whole = diff.baseline
        }
        return true
      },
    ),
    { numRuns },
  )
  t.true(quick > numRuns / 4, `${quick} times`)
})

test("the single-group fast path matches the table for unsorted, duplicate and empty prefixes", async (t) => {
  const someHosts = fc.array(fc.integer({ min: 1, max: 12 }), { maxLength: 12 })
  const group = (hosts: readonly number[], sort: boolean): RibOutGroup => {
    const prefixes = hosts.map((host) => (host === 7 ? "no prefix" : `10.0.0.${host}/32`))
    return { localPref: 1, communities: ["1:1"], prefixes: sort ? [...new Set(prefixes)].sort() : prefixes }
  }
  await fc.assert(
    fc.property(someHosts, someHosts, fc.boolean(), (before, after, sort) => {
      const sent = new Map(before.map((host) => [`10.0.0.${host}/32`, host % 2 === 0 ? "1 1:1" : "another"]))
      const one = group(after, sort)
      const quick = diffAdjRibOut([one], sent, ebgp)
      // A second group, even an empty one, disables the fast path.
      const table = diffAdjRibOut([one, { localPref: 2, communities: [], prefixes: [] }], sent, ebgp)
      const plain = ({ announce, withdraw, refused, wanted }: AdjRibOutDiff) => ({
        announce,
        withdraw,
        refused,
        wanted,
      })
      t.deepEqual(plain(quick), plain(table))
      t.is(quick.baseline === undefined, table.baseline === undefined)
    }),
    { numRuns: isNightly ? 500 : 40 },
  )
})

test("after any sequence of desired sets, the peer has exactly the last one", async (t) => {
  const someRoute = fc
    .tuple(fc.integer({ min: 0, max: 20 }), fc.integer({ min: 0, max: 2 }), fc.subarray(["1:1", "1:2", "2:1"]))
    .map(([host, localPref, communities]) => route(`10.0.0.${host}/32`, localPref, communities))
  const someSet = fc.uniqueArray(someRoute, { selector: ({ prefixes }) => prefixes[0] })
  await fc.assert(
    fc.property(fc.array(someSet, { minLength: 1, maxLength: 5 }), (sets) => {
      const sent = new Map<string, string>()
      for (const set of sets) send(set, sent, ibgp)
      const has = [...sent].map(([prefix, key]) => `${prefix} ${key}`).sort()
      const want = (sets.at(-1) ?? []).map((r) => `${r.prefixes[0]} ${r.localPref} ${r.communities.join(" ")}`).sort()
      return has.join() === want.join()
    }),
  )
  t.pass()
})

test("a route can have as many communities as fit a message, beyond MetalLB's 63", (t) => {
  const communities = Array.from({ length: 900 }, (_, i) => `65000:${i}`)
  const [sent = "", ...more] = send([route("10.0.0.7/32", 0, communities)], new Map(), ebgp)
  t.true(sent.startsWith("+10.0.0.7/32 comm "))
  t.deepEqual([new Set(sent.split(" comm ")[1]?.split(",")).size, more], [900, []])
})
