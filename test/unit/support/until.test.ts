import test from "ava"
import { eventually } from "../../support/until.ts"

test("eventually repeats after a failed assertion and after an exception, and returns the result", async (t) => {
  let attempts = 0
  const result = await eventually(t, (t) => {
    if (++attempts === 1) throw new Error("not listening yet")
    t.is(attempts, 3)
    return "done"
  })
  t.deepEqual([result, attempts], ["done", 3])
})

test("after its limit, eventually ends the test with the assertion that failed", async (t) => {
  let hasGoneOn = false
  const attempt = await t.try(async (t) => {
    await eventually(t, (t) => t.is(1, 2, "the count"), 0)
    hasGoneOn = true
  })
  attempt.discard()
  t.deepEqual([attempt.errors.map(({ message }) => message), hasGoneOn], [["the count"], false])
})
