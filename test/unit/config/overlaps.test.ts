import test from "ava"
import * as fc from "fast-check"
import { parseAddressRange, parsePools } from "../../../config/pools.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import { type Prefix, prefixContains } from "../../../protocols/prefix.ts"
import { poolNamed } from "../../support/configuration.ts"
import { isNightly } from "../../support/requires.ts"

const range = fc
  .tuple(fc.constantFrom("0.0.0.", "::"), fc.nat(60), fc.nat(12))
  .map(([head, first, length]) => `${head}${first}-${head}${first + length}`)

/** Compares each block with all earlier ones, as MetalLB does. Returns the first error of each entry. */
function compareAll(texts: readonly string[]): readonly string[] {
  const taken: Prefix[] = []
  return texts.flatMap((text, index) => {
    const blocks = parseAddressRange(text)
    const errors = (blocks.ok ? blocks.value : []).flatMap((block) => {
      const other = taken.find((one) => prefixContains(one, block.address) || prefixContains(block, one.address))
      taken.push(block)
      return other ? `CIDR "${block.text}" in pool "p${index}" overlaps with already defined CIDR "${other.text}"` : []
    })
    return errors.slice(0, 1)
  })
}

test("sorting finds the same overlaps as comparing all CIDRs", async (t) => {
  await fc.assert(
    fc.property(fc.array(range, { maxLength: 12 }), (texts) => {
      const errors: ValidationError[] = []
      parsePools(
        texts.map((text, index) => poolNamed(`p${index}`, { addresses: [text] })),
        [],
        errors,
      )
      t.deepEqual(
        errors.map(({ text }) => text),
        [...compareAll(texts)],
      )
    }),
    { numRuns: isNightly ? 500 : 100 },
  )
})

test("an overlap is found after more disjoint ranges than errors are reported", (t) => {
  const disjoint = Array.from({ length: 50 }, (_, i) => `10.0.${i}.0/24`)
  const errors: ValidationError[] = []
  parsePools([poolNamed("a", { addresses: disjoint }), poolNamed("b", { addresses: ["10.0.49.0/25"] })], [], errors)
  t.deepEqual(
    errors.map(({ text }) => text),
    ['CIDR "10.0.49.0/25" in pool "b" overlaps with already defined CIDR "10.0.49.0/24"'],
  )
})
