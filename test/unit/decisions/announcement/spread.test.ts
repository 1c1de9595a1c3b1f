// Tests the `spread` function. It must be balanced, deterministic and move few addresses.
import test from "ava"
import * as fc from "fast-check"
import { type SpreadPolicyAddress, distributeAddresses } from "../../../../decisions/announcement/spread.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { ip } from "../../../support/announcer/objects.ts"

const nodesUpTo = (count: number) => Array.from({ length: count }, (_, i) => `node-${String.fromCharCode(97 + i)}`)
const addresses = (count: number, net = 0) =>
  Array.from({ length: count }, (_, i) => ip(`198.18.${net + (i >> 8)}.${i & 255}`))
const entry = (address: Ip, allowed: readonly string[], able = allowed): SpreadPolicyAddress => ({
  ip: address,
  allowed,
  candidates: able,
})

/** Returns the holder of each address, which is the first available node in its order. */
const holders = (entries: readonly SpreadPolicyAddress[]): ReadonlyMap<Ip, string | undefined> => {
  const { orders } = distributeAddresses(entries)
  return new Map(entries.map(({ ip, candidates }) => [ip, orders.get(ip)?.find((node) => candidates.includes(node))]))
}
const loads = (held: ReadonlyMap<Ip, string | undefined>, nodes: readonly string[]): readonly number[] =>
  nodes.map((node) => [...held.values()].filter((holder) => holder === node).length)
const gap = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts)

const size = { nodes: fc.integer({ min: 1, max: 9 }), count: fc.integer({ min: 0, max: 60 }) }

test("no two nodes differ by more than one, with any of them dead", async (t) => {
  await fc.assert(
    fc.property(size.nodes, size.count, fc.nat(), (n, count, pick) => {
      const nodes = nodesUpTo(n)
      const able = nodes.filter((_, i) => ((pick >> i) & 1) === 0)
      if (able.length === 0) return
      const held = holders(addresses(count).map((address) => entry(address, nodes, able)))
      t.true([...held.values()].every((node) => node !== undefined && able.includes(node)))
      t.true(gap(loads(held, able)) <= 1)
    }),
  )
})

test("the order of the facts has no effect", async (t) => {
  await fc.assert(
    fc.property(size.nodes, size.count, (n, count) => {
      const entries = addresses(count).map((address) => entry(address, nodesUpTo(n)))
      t.deepEqual(holders(entries.toReversed()), new Map([...holders(entries)].toReversed()))
    }),
  )
})

test("a removed node moves only its own addresses, each to its second candidate", async (t) => {
  await fc.assert(
    fc.property(fc.integer({ min: 2, max: 9 }), size.count, fc.nat(), (n, count, pick) => {
      const nodes = nodesUpTo(n)
      const gone = nodes[pick % n] ?? ""
      const all = addresses(count)
      const before = distributeAddresses(all.map((address) => entry(address, nodes)))
      const able = nodes.filter((node) => node !== gone)
      for (const [address, holder] of holders(all.map((each) => entry(each, nodes, able)))) {
        const [first, second] = before.orders.get(address) ?? []
        t.is(holder, first === gone ? second : first)
      }
    }),
  )
})

test("adding a node or an address moves few other addresses", (t) => {
  const [nodes, all] = [nodesUpTo(10), addresses(500)]
  const before = holders(all.map((address) => entry(address, nodes)))
  const moved = (after: ReadonlyMap<Ip, string | undefined>): number =>
    all.filter((address) => after.has(address) && after.get(address) !== before.get(address)).length
  const more = nodesUpTo(11)
  // A new node has to get 45 or 46.
  t.true(moved(holders(all.map((address) => entry(address, more)))) <= 70)
  for (const [i] of all.entries()) {
    if (i % 50 !== 0) continue
    const without = all.filter((_, j) => j !== i)
    const count = moved(holders(without.map((address) => entry(address, nodes))))
    t.true(count <= 10, `${count} moved when one address went`)
  }
})

test("addresses with few candidates go to the least loaded one, and do not move the others", (t) => {
  const nodes = nodesUpTo(4)
  const [a = "", b = "", c = ""] = nodes
  const common = addresses(8).map((address) => entry(address, nodes))
  const few = addresses(4, 1).map((address) => entry(address, [a, b]))
  const one = addresses(3, 2).map((address) => entry(address, [c]))
  const held = holders([...few, ...one, ...common])
  for (const [address, holder] of holders(common)) t.is(held.get(address), holder)
  t.deepEqual(loads(held, nodes), [4, 4, 5, 2])
})

test("the layout handles addresses without an eligible node, an available node or a successor", (t) => {
  const [a = "", b = ""] = nodesUpTo(2)
  const [one = ip("198.18.0.1"), two = ip("198.18.0.2"), three = ip("198.18.0.3")] = addresses(3)
  const { orders, shares } = distributeAddresses([entry(one, []), entry(two, [a, b], []), entry(three, [a])])
  t.deepEqual(orders.get(one), [])
  t.is(orders.get(two)?.length, 1)
  t.deepEqual(orders.get(three), [a])
  t.deepEqual([...shares], [[a, 1]])
})

test("an upgrade moves no address: the layout never changes", (t) => {
  const groups = [
    ["a", "b", "c"],
    ["b", "c", "d"],
    ["a", "d"],
    ["c", "d"],
  ]
  const entries = addresses(22).map((address, i) => entry(address, groups[i % 4] ?? []))
  for (const inOrder of [entries, entries.toReversed()]) {
    const { orders } = distributeAddresses(inOrder)
    t.is(
      entries.map(({ ip }) => orders.get(ip)?.join("")).join(" "),
      "ba bd ad dc ba db da cd cb cb ad cd ab db da dc ab db ad cd cb cb",
    )
  }
})

test("speakers agree on two addresses whose hashes for a node tie, whichever they have seen first", (t) => {
  // With node-a, the first 48 bits of both hashes are 0c0ec35c6c6f. Both addresses rank that node first.
  const entries = ["11.6.183.178", "11.113.231.69"].map((address) => entry(ip(address), nodesUpTo(2)))
  t.deepEqual(Object.fromEntries(holders(entries)), Object.fromEntries(holders(entries.toReversed())))
})
