// Gives the nodes every combination of elections, in every order, and runs the real rules until they come to rest.
import test from "ava"
import { ip } from "../../../support/announcer/objects.ts"
import { Model, randomFrom } from "../../../support/liveness/model.ts"

const address = ip("192.0.2.1")

/** What one node believes. */
interface Belief {
  /** Its ranking. The nodes behind itself do not matter. Without itself, it is drained. */
  readonly view: readonly number[]
  readonly hasGossip: boolean
  readonly isStale: boolean
}

const permute = (items: readonly number[]): number[][] =>
  items.length === 0
    ? [[]]
    : items.flatMap((first) => permute(items.filter((each) => each !== first)).map((rest) => [first, ...rest]))

const combine = <T>([first, ...rest]: readonly (readonly T[])[]): T[][] =>
  first === undefined ? [[]] : combine(rest).flatMap((others) => first.map((each) => [each, ...others]))

function listViews(self: number, all: readonly number[]): number[][] {
  const upToSelf = permute(all).map((order) => order.slice(0, order.indexOf(self) + 1))
  const views = [...upToSelf, all.filter((index) => index !== self)]
  return [...new Map(views.map((view) => [view.join(), view])).values()]
}

/** Returns what is wrong once the nodes have learned these beliefs in this order, `gapMs` apart. */
function play(beliefs: readonly Belief[], order: readonly number[], gapMs: number): string | undefined {
  const all = [...beliefs.keys()]
  const model = new Model({ seed: 1, nodes: all.length, rankings: new Map([[address, all]]) }).run(800)
  for (const index of order) {
    const [node, { hasGossip, ...belief } = { hasGossip: true }] = [model.node(index), beliefs[index]]
    for (const other of all) if (!hasGossip && other !== index) node.dead.add(other)
    Object.assign(node, belief).elect()
    model.run(gapMs)
  }
  const [answering, moves] = [model.run(2500).answering(address), model.moves.get(address) ?? 0]
  if (answering.length !== 1) return `[${answering.join()}] answer`
  if (model.run(2500).answering(address).join() !== answering.join()) return "it keeps moving"
  if (model.cache.get(address) !== model.node(answering[0] ?? 0).mac) return "the clients use another node"
  return Math.max(moves, model.moves.get(address) ?? 0) > 2 * all.length ? `${moves} moves` : undefined
}

function listFailures(choices: readonly (readonly Belief[])[], orders: readonly number[][], gapsMs: readonly number[]) {
  return combine(choices).flatMap((beliefs) =>
    orders.flatMap((order) =>
      gapsMs.flatMap((gapMs) => {
        const failure = play(beliefs, order, gapMs)
        return failure === undefined ? [] : `${failure}: ${JSON.stringify({ beliefs, order, gapMs })}`
      }),
    ),
  )
}

test("whatever two nodes believe, one answers", (t) => {
  const all = [0, 1]
  const choices = all.map((self) =>
    listViews(self, all).flatMap((view) =>
      [true, false].flatMap((hasGossip) => [true, false].map((isStale) => ({ view, hasGossip, isStale }))),
    ),
  )
  t.deepEqual(listFailures(choices, permute(all), [0, 300, 2000]).slice(0, 5), [])
})

for (const hasGossip of [true, false])
  test(`whatever three nodes believe ${hasGossip ? "with" : "without"} gossip, one answers`, (t) => {
    const all = [0, 1, 2]
    const choices = all.map((self) => listViews(self, all).map((view) => ({ view, hasGossip, isStale: false })))
    t.deepEqual(listFailures(choices, permute(all), [0, 1500]).slice(0, 5), [])
  })

test("whatever five nodes believe, and whenever they learn it, one answers", (t) => {
  const [all, random] = [[0, 1, 2, 3, 4], randomFrom(1)]
  const orders = permute(all)
  const shuffle = () => orders[Math.floor(random() * orders.length)] ?? all
  const failures = Array.from({ length: 500 }).flatMap(() => {
    const choices = all.map(() => [{ view: shuffle(), hasGossip: random() < 0.2, isStale: false }])
    return listFailures(choices, [shuffle()], [Math.floor(random() * 2000)])
  })
  t.deepEqual(failures.slice(0, 5), [])
})
