import test from "ava"
import { untilFine } from "../../../cli/waiting.ts"

const answering = (...answers: readonly string[]) => {
  const left = [...answers]
  return async () => (left.length > 1 ? left.shift() : left[0]) ?? ""
}
const isFine = (answer: string) => answer === "fine"

test("--wait: until the answer is fine, or the time is over", async (t) => {
  t.is(await untilFine({ wait: true, timeout: "1m" }, answering("bad", "fine", "bad"), isFine), "fine")
  t.is(await untilFine({ wait: true, timeout: "100ms" }, answering("bad", "worse"), isFine), "worse")
})

test("without it one answer is enough", async (t) => {
  t.is(await untilFine({ timeout: "1m" }, answering("bad", "fine"), isFine), "bad")
})

test("a time that is none is refused", async (t) => {
  const ask = async () => ""
  await t.throwsAsync(untilFine({ wait: true, timeout: "soon" }, ask, isFine), { message: /^--timeout soon: give 30s/ })
})
