import test from "ava"
import { formatDuration, parseDurationMs } from "../../../common/duration.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { LabelSelector } from "../../../config/objects.ts"
import { quoteGoString } from "../../../config/go-text.ts"
import { canonicalizeSelector, matchesSelector, validateSelector } from "../../../config/selector.ts"

const expression = (operator: string, values?: string[]): LabelSelector => ({
  matchExpressions: [omitUndefined({ key: "k", operator, values })],
})

for (const [name, selector, with1, with2, without] of [
  ["empty", {}, true, true, true],
  ["matchLabels", { matchLabels: { k: "1" } }, true, false, false],
  ["In", expression("In", ["1", "3"]), true, false, false],
  ["NotIn", expression("NotIn", ["1"]), false, true, true],
  ["Exists", expression("Exists"), true, true, false],
  ["DoesNotExist", expression("DoesNotExist"), false, false, true],
  ["both terms", { matchLabels: { k: "1" }, ...expression("NotIn", ["1"]) }, false, false, false],
] as const)
  test(`selector: ${name}`, (t) =>
    t.deepEqual(
      [{ k: "1" }, { k: "2" }, { constructor: "1" }].map((labels) => matchesSelector(selector, labels)),
      [with1, with2, without],
    ))

test("selector errors use Kubernetes' messages", (t) => {
  t.is(validateSelector(expression("In", ["a"])), undefined)
  t.is(validateSelector(expression("Is", ["a"])), '"Is" is not a valid label selector operator')
  t.is(
    validateSelector(expression("Exists", ["a"])),
    'values: Invalid value: ["a"]: values set must be empty for exists and does not exist',
  )
  t.regex(
    validateSelector({ matchLabels: { "": "x" } }) ?? "",
    /^key: Invalid value: "": name part must be non-empty; /,
  )
  t.regex(validateSelector({ matchLabels: { "A_/b": "x" } }) ?? "", /prefix part a lowercase RFC 1123 subdomain/)
  t.is(validateSelector({ matchLabels: { "example.com/b": "" } }), undefined)
})

test("canonical text orders terms by key", (t) => {
  t.is(
    canonicalizeSelector({
      matchLabels: { z: "1" },
      matchExpressions: [
        { key: "b", operator: "In", values: ["y", "x"] },
        { key: "a", operator: "DoesNotExist" },
      ],
    }),
    "!a,b in (x,y),z=1",
  )
})

test("strings are quoted as in Go", (t) => {
  t.is(quoteGoString('a"b\\\n\u0000\u00e9\u200b'), '"a\\"b\\\\\\n\\x00\u00e9\\u200b"')
})

for (const [text, ms, back] of [
  ["90s", 90_000, "1m30s"],
  ["1m30s", 90_000, "1m30s"],
  ["1.5h", 5_400_000, "1h30m0s"],
  ["500ms", 500, "500ms"],
  ["0", 0, "0s"],
  ["-2s", -2000, "-2s"],
  [".5s", 500, "500ms"],
  ["2500ms", 2500, "2.5s"],
] as const)
  test(`duration ${text}`, (t) => {
    t.is(parseDurationMs(text), ms)
    t.is(formatDuration(ms), back)
  })

test("invalid durations are rejected", (t) => {
  for (const text of ["", "-", "1", "s", "1x", "1s ", "1 s", "1s1"]) t.is(parseDurationMs(text), undefined, text)
})
