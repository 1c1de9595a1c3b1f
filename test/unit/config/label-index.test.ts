import test from "ava"
import * as fc from "fast-check"
import { selectByLabels } from "../../../config/label-index.ts"
import { matchesAnySelector } from "../../../config/selector.ts"

const key = fc.constantFrom("a", "b", "constructor")
const value = fc.constantFrom("", "x", "y")
const labels = fc.dictionary(key, value)
const operator = fc.constantFrom("In", "NotIn", "Exists", "DoesNotExist", "Unknown")
const expression = fc.record(
  { key, operator, values: fc.array(value, { maxLength: 3 }) },
  { requiredKeys: ["key", "operator"] },
)
const selector = fc.record(
  { matchLabels: labels, matchExpressions: fc.array(expression, { maxLength: 2 }) },
  { requiredKeys: [] },
)

test("the index selects what a pass over all objects does, in the same order", async (t) => {
  await fc.assert(
    fc.property(fc.array(labels), fc.array(selector, { maxLength: 3 }), (all, selectors) => {
      const objects = all.map((one, id) => ({ id, labels: one }))
      const expected = objects.filter((object) => matchesAnySelector(selectors, object.labels))
      t.deepEqual(selectByLabels(objects, selectors), expected)
    }),
  )
})
