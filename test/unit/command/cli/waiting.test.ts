import test from "ava"
import { restMs } from "../../../../protocols/greeting.ts"
import { backOff, repeatUntilOk } from "../../../../command/cli/waiting.ts"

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

test("an hour of `diagnose --wait` stays below MySQL's 100 idle connections, and sees a late recovery", (t) => {
  const timeoutMs = 3_600_000
  let [connections, lastMs, restEndMs] = [0, 0, 0]
  for (let nowMs = 0; nowMs < timeoutMs; nowMs += backOff(nowMs, timeoutMs - nowMs)) {
    lastMs = nowMs
    if (nowMs < restEndMs) continue
    // The node makes one, and the command's two have the node's address as well.
    connections += 3
    restEndMs = nowMs + restMs
  }
  t.true(connections < 100, `${connections} connections`)
  t.true(timeoutMs - lastMs <= 1_000)
})
