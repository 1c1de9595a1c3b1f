// `linear.test.ts` does not see into regular expressions. Here, V8 itself counts their steps back, and gives up at a limit.
import v8 from "node:v8"
import test from "ava"
import { redactText } from "../../../command/cli/collect/redact.ts"
import { textsToRedact } from "./inputs.ts"

v8.setFlagsFromString("--allow-natives-syntax")
// oxlint-disable-next-line typescript/no-implied-eval -- TypeScript cannot parse a call of V8's runtime.
const withLimit = new Function(
  "{ source, flags }, limit",
  "return %NewRegExpWithBacktrackLimit(source, flags, limit)",
) as (pattern: RegExp, limit: number) => RegExp

/** Runs `redactText` with patterns that find nothing more once a search has stepped back `limit` times. */
function redactWithin(text: string, limit: number): string {
  const replace = RegExp.prototype[Symbol.replace]
  Reflect.set(RegExp.prototype, Symbol.replace, function (this: RegExp, ...args: unknown[]): unknown {
    return Reflect.apply(replace, withLimit(this, limit), args)
  })
  try {
    return redactText(text)
  } finally {
    Reflect.set(RegExp.prototype, Symbol.replace, replace)
  }
}

/** One secret for each pattern. A pattern that has given up before leaves its own. */
const secrets = String.raw`
redis://user:zebra@192.0.2.9
annotations: {zebra}
 ' neighbor a password x\n 'zebra\n'
password zebra
enable password zebra
password=zebra`
const stepsPerCharacter = 200

test("the limit takes effect", (t) => {
  t.regex(redactWithin(`${"enable ".repeat(1_000)}${secrets}`, 10), /zebra/)
})

for (const [name, text] of Object.entries(textsToRedact))
  test(`the patterns of \`troupe collect\` do linear work on ${name}`, (t) => {
    t.false(redactWithin(text + secrets, stepsPerCharacter * text.length).includes("zebra"))
  })
