import test from "ava"
import * as fc from "fast-check"
import { aggregateSourceRoutes, pickAddressInPrefix } from "../../../../actors/probe/sources.ts"
import { type Prefix, parsePrefix, prefixContains } from "../../../../protocols/prefix.ts"

const prefix = (text: string): Prefix => {
  const parsed = parsePrefix(text)
  if (parsed === undefined) throw new Error(`not a prefix: ${text}`)
  return parsed
}
const few = fc.uniqueArray(
  fc
    .tuple(fc.nat({ max: 255 }), fc.nat({ max: 255 }), fc.integer({ min: 0, max: 32 }))
    .map(([a, b, length]) => prefix(`${a}.${b}.0.0/${length}`)),
  { selector: ({ text }) => text, maxLength: 12 },
)

test("an example lies in its own prefix and in none of the narrower ones", async (t) => {
  await fc.assert(
    fc.property(few, (all) => {
      for (const one of all) {
        const example = pickAddressInPrefix(one, all)
        if (example === undefined) continue
        const narrower = all.filter((other) => other.length > one.length && prefixContains(other, example))
        if (!prefixContains(one, example) || narrower.length > 0) return false
      }
      return true
    }),
  )
  t.is(String(pickAddressInPrefix(prefix("10.0.0.0/8"), [prefix("10.0.0.0/9")])), "10.128.0.0")
  t.is(pickAddressInPrefix(prefix("10.0.0.0/8"), [prefix("10.0.0.0/9"), prefix("10.128.0.0/9")]), undefined)
  t.is(String(pickAddressInPrefix(prefix("0.0.0.0/0"), [])), "1.0.0.0")
  t.is(String(pickAddressInPrefix(prefix("10.9.0.0/24"), [], new Set(["10.9.0.1", "10.9.0.2"]))), "10.9.0.3")
})

test("condensing the sources keeps the result for every client", async (t) => {
  const sources = fc.tuple(few, fc.array(fc.boolean(), { minLength: 12, maxLength: 12 })).map(([all, accepted]) =>
    all.map(({ text }, i) => ({
      prefix: text,
      accepted: accepted[i] === true,
      returnInterface: i % 2 === 0 ? "eth0" : "eth1",
    })),
  )
  const resultOf = (list: ReturnType<typeof aggregateSourceRoutes>, client: Prefix) => {
    const found = list.filter((source) => prefixContains(prefix(source.prefix), client.address))
    const [longestMatch] = found.toSorted((a, b) => prefix(b.prefix).length - prefix(a.prefix).length)
    return longestMatch && `${longestMatch.accepted} ${longestMatch.returnInterface}`
  }
  await fc.assert(
    fc.property(sources, few, (list, clients) =>
      clients.every((client) => resultOf(list, client) === resultOf(aggregateSourceRoutes(list), client)),
    ),
  )
  t.pass()
})
