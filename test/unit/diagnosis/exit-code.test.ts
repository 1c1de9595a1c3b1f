import test from "ava"
import { codeFor } from "../../../cli/commands/diagnose.ts"

const codeOf = (...states: readonly ("works" | "broken" | "unseen" | "not-ours")[]) =>
  codeFor(states.map((state) => ({ state })))

test("0: all works; 2: something does not; 1: it could not look", (t) => {
  t.is(codeOf(), 0)
  t.is(codeOf("works", "not-ours"), 0)
  t.is(codeOf("works", "unseen"), 0, "in a large cluster, speakers look at a few Services only")
  t.is(codeOf("unseen", "broken"), 2)
  t.is(codeOf("unseen"), 1)
})
