import test from "ava"
import { repeatUntilOk } from "../../../../command/cli/waiting.ts"

const answering = (...answers: readonly string[]) => {
  const left = [...answers]
  return async () => (left.length > 1 ? left.shift() : left[0]) ?? ""
}
const isFine = (answer: string) => answer === "fine"

test("--wait repeats until success or timeout", async (t) => {
  t.is(await repeatUntilOk({ wait: true, timeout: "1m" }, answering("bad", "fine", "bad"), isFine), "fine")
  t.is(await repeatUntilOk({ wait: true, timeout: "100ms" }, answering("bad", "worse"), isFine), "worse")
})

test("without --wait there is one attempt", async (t) => {
  t.is(await repeatUntilOk({ timeout: "1m" }, answering("bad", "fine"), isFine), "bad")
})

test("an invalid timeout is rejected", async (t) => {
  const attempt = async () => ""
  await t.throwsAsync(repeatUntilOk({ wait: true, timeout: "soon" }, attempt, isFine), {
    message: /^--timeout soon: expected a duration/,
  })
})
