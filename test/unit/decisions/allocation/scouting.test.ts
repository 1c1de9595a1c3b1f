import test from "ava"
import type { Pool } from "../../../../config/snapshot.ts"
import { createScoutTest } from "../../../../decisions/allocation/scouting.ts"
import { parsePrefix } from "../../../../protocols/prefix.ts"

const prefixes = (...texts: string[]) => texts.flatMap((text) => parsePrefix(text) ?? [])
const poolOf = (name: string, block: string, nodes: ReadonlySet<string>) =>
  ({ name, blocks: prefixes(block), l2Advertisements: [{ nodes }] }) as unknown as Pool

test("each pool has one scout: a speaker that may announce it and, if possible, is in its subnet", (t) => {
  const subnets = new Map([
    ["a", prefixes("10.0.1.0/24")],
    ["b", prefixes("10.0.2.0/24", "2001:db8::/64")],
    ["c", prefixes("10.0.0.0/22")],
    ["d", prefixes()],
  ])
  const all = ["a", "b", "c", "d", "no-speaker"]
  const listScouts = (block: string, nodes: string[]) =>
    [
      ...new Set(
        Array.from({ length: 50 }, (_, i) => poolOf(`pool-${i}`, block, new Set(nodes))).map((pool) =>
          all.filter((node) => createScoutTest(node, subnets)(pool)).join("+"),
        ),
      ),
    ].sort()
  t.deepEqual(listScouts("10.0.1.64/28", all), ["a", "c"])
  t.deepEqual(listScouts("2001:db8::100/120", all), ["b"])
  t.deepEqual(listScouts("10.0.1.64/28", ["b", "d", "no-speaker"]), ["b", "d"])
  t.deepEqual(listScouts("192.0.2.0/24", all), ["a", "b", "c", "d"])
})

test("a speaker looks at few of 1,000 nodes for each pool", (t) => {
  const names = Array.from({ length: 1_000 }, (_, i) => `node-${i}`)
  const nodes = new Set(names)
  let looks = 0
  nodes.has = () => ++looks > 0
  const isScout = createScoutTest("node-7", new Map(names.map((name) => [name, prefixes("10.0.0.0/16")])))
  for (let i = 0; i < 2_000; i++) isScout(poolOf(`pool-${i}`, i % 2 ? "10.0.9.0/28" : "192.0.2.0/28", nodes))
  // The search for a lower digest takes ln(1,000) steps on average.
  t.true(looks < 2_000 * 20, `${looks} looks`)
})
