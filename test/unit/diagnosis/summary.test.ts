import test from "ava"
import { type CheckOutcome, summarizeChecks } from "../../../diagnosis/summary.ts"

const codeOf = (...results: readonly CheckOutcome["result"][]) =>
  summarizeChecks(results.map((result) => ({ result, message: "" }))).exitCode

test("exit code 0 needs every applicable check passed, a failure gives 2, and anything else 1", (t) => {
  t.is(codeOf("passed", "not-applicable"), 0)
  t.is(codeOf("passed", "unknown", "failed"), 2)
  t.is(codeOf("passed", "unknown"), 1)
  t.is(codeOf("not-applicable"), 1)
  t.is(codeOf(), 1)
})

test("what cannot be tested is named, and does not change the exit code", (t) => {
  const udp: CheckOutcome = {
    result: "unknown",
    message: "",
    untestable: "UDP port 53 may be open or filtered.",
  }
  t.like(summarizeChecks([{ result: "passed", message: "" }, udp]), {
    exitCode: 0,
    untestable: ["UDP port 53 may be open or filtered."],
  })
})
