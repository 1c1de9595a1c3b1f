// The annotation troupe.dev/election-policy of an L2Advertisement.
import test from "ava"
import { compileConfiguration } from "../../../config/compile.ts"
import { l2Named, nothing, poolNamed } from "../../support/configuration.ts"

const policy = (text: string | undefined, name = "lan") => ({
  ...l2Named(name, {}),
  ...(text === undefined ? {} : { annotations: { "troupe.dev/election-policy": text } }),
})
const compiled = (...texts: readonly (string | undefined)[]) =>
  compileConfiguration({
    ...nothing,
    pools: [poolNamed("first", { addresses: ["192.0.2.0/24"] })],
    l2Advertisements: texts.map((text, i) => policy(text, `lan-${i}`)),
  })
const elections = (...texts: readonly (string | undefined)[]) => {
  const result = compiled(...texts)
  return result.ok ? result.value.pools.get("first")?.l2Advertisements.map(({ election }) => election) : result.error
}

const table: readonly (readonly [string | undefined, readonly string[] | undefined])[] = [
  [undefined, undefined],
  ["spread", ["spread"]],
  ["subnet-aware", ["subnet-aware"]],
  ["subnet-aware,spread", ["spread", "subnet-aware"]],
  [" spread , spread ", ["spread"]],
]
for (const [text, want] of table)
  test(`annotation ${JSON.stringify(text)}`, (t) => t.deepEqual(elections(text), [want]))

for (const text of ["", "Spread", "spread,", "spread subnet-aware", "random", "spread,random"]) {
  test(`${JSON.stringify(text)} gives an error that names the object, the annotation and the allowed values`, (t) => {
    const result = compiled(text)
    t.deepEqual(result.ok ? [] : result.error, [
      {
        object: { kind: "L2Advertisement", name: "lan-0" },
        field: "metadata.annotations",
        text: `invalid troupe.dev/election-policy ${JSON.stringify(text)}: must be one or more of spread, subnet-aware, separated by commas`,
      },
    ])
  })
}

test("advertisements are distinct if only their policies differ, and are merged otherwise", (t) => {
  t.deepEqual(elections("spread", undefined, "spread"), [["spread"], undefined])
})
