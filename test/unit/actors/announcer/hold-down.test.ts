import test from "ava"
import { extendHoldDown, type HoldDown } from "../../../../actors/announcer/hold-down.ts"

/** Returns the hold-down in seconds after each return, which is given as its second and whether the node was replaced. */
function holdAfter(...returns: readonly (readonly [number, boolean])[]): readonly number[] {
  let holdDown: HoldDown | undefined
  return returns.map(([atSeconds, wasReplaced]) => {
    holdDown = extendHoldDown(holdDown, wasReplaced, 1500, atSeconds * 1000)
    return (holdDown?.forMs ?? 0) / 1000
  })
}

test("a silence for which the node was not replaced starts no hold-down", (t) => {
  t.deepEqual(holdAfter([0, false], [5, false]), [0, 0])
})

test("each flap doubles the hold-down, up to eight minutes", (t) => {
  const flaps = [5, 10, 15, 20, 25].map((atSeconds) => [atSeconds, false] as const)
  t.deepEqual(holdAfter([0, true], [0.1, true], ...flaps), [30, 30, 60, 120, 240, 480, 480])
})

test("the hold-down starts anew only after the node has been well for long", (t) => {
  t.deepEqual(holdAfter([0, true], [100, true], [1000, true]), [30, 60, 30])
})
