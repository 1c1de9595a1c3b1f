import test from "ava"
import * as fc from "fast-check"
import { selectBestPaths, type PathCandidate } from "../../../../protocols/bgp/best-path.ts"
import type { ReceivedRoute } from "../../../../protocols/bgp/rib-in.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { parsePrefix } from "../../../../protocols/prefix.ts"

const prefix = parsePrefix("10.0.0.0/8")
if (prefix === undefined) throw new Error("no prefix")
const base: ReceivedRoute = {
  prefix,
  nextHop: "192.0.2.2" as Ip,
  asPath: [{ type: "sequence", asns: [64513] }],
  origin: "igp",
  med: 0,
  localPref: 100,
}
const by = (peer: string, route: Partial<ReceivedRoute> = {}, more: Partial<PathCandidate> = {}): PathCandidate => ({
  route: { ...base, ...route },
  peer,
  isExternal: true,
  peerRouterId: "192.0.2.9" as Ip,
  ...more,
})
const through = (...asns: number[]): ReceivedRoute["asPath"] => [{ type: "sequence", asns }]

for (const [rule, candidates, want] of [
  ["no peer has it", [], []],
  ["LOCAL_PREF before all", [by("a", { localPref: 101, asPath: through(1, 2, 3) }), by("b")], ["a"]],
  ["then the AS path", [by("a", { asPath: through(1, 2) }), by("b", { asPath: through(3), origin: "egp" })], ["b"]],
  [
    "a set counts once",
    [by("a", { asPath: [{ type: "set", asns: [1, 2] }] }), by("b", { asPath: through(3, 4) })],
    ["a"],
  ],
  ["then the origin", [by("a", { origin: "incomplete" }), by("b", { origin: "egp", med: 9 })], ["b"]],
  ["then MED, of the same neighbor", [by("a", { med: 10 }), by("b", { med: 5 })], ["b"]],
  ["MED is not compared across neighbors", [by("a", { med: 10 }), by("b", { med: 5, asPath: through(7) })], ["a", "b"]],
  ["then external", [by("a", {}, { isExternal: false }), by("b")], ["b"]],
  [
    "equals are used together, by router id",
    [
      by("a", {}, { peerRouterId: "192.0.2.9" as Ip }),
      by("b", {}, { peerRouterId: "10.0.0.200" as Ip }),
      by("c", { localPref: 50 }),
    ],
    ["b", "a"],
  ],
  ["and by name", [by("z"), by("y")], ["y", "z"]],
] as const satisfies readonly (readonly [string, readonly PathCandidate[], readonly string[]])[])
  test(rule, (t) => {
    const names: readonly string[] = selectBestPaths(candidates).map(({ peer }) => peer)
    t.deepEqual(names, want)
  })

test("the result does not depend on the order of the paths", async (t) => {
  const candidate = fc.record({
    peer: fc.constantFrom("a", "b", "c", "d"),
    route: fc.record({
      localPref: fc.constantFrom(100, 200),
      asPath: fc.constantFrom(through(1), through(2), through(1, 2), []),
      med: fc.integer({ min: 0, max: 2 }),
      origin: fc.constantFrom("igp", "egp"),
    }),
    isExternal: fc.boolean(),
  })
  const some = fc.uniqueArray(candidate, { selector: ({ peer }) => peer })
  await fc.assert(
    fc.property(
      some.chain((all) => fc.tuple(fc.constant(all), fc.shuffledSubarray(all, { minLength: all.length }))),
      ([all, other]) => {
        const made = (list: typeof all) =>
          selectBestPaths(
            list.map(({ peer, route, isExternal }) => by(peer, route as Partial<ReceivedRoute>, { isExternal })),
          )
        const names = (list: typeof all) => made(list).map(({ peer }) => peer)
        t.deepEqual(names(all), names(other))
        t.is(names(all).length === 0, all.length === 0)
      },
    ),
  )
})
