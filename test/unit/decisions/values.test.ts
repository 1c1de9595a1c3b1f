import test from "ava"
import { generatedAnnotation, itemAnnotation, refusalAnnotation, type ValuesResource } from "../../../config/values.ts"
import { planValues } from "../../../decisions/values.ts"

const item: ValuesResource = {
  kind: "L2Advertisement",
  name: "a",
  labels: {},
  annotations: { [generatedAnnotation]: "values/a", [itemAnnotation]: "first" },
  spec: {},
  version: "",
  hasSource: false,
  config: {},
  errors: [],
}

/** Plans for values that list the item as it was last written, after a refusal in version 7 of the values and 1 of the resource. */
function planRollback(version: string) {
  const refusal = JSON.stringify({ version: "7/1", loss: "a loss", patch: "[]" })
  const current = { ...item, version, annotations: { ...item.annotations, [refusalAnnotation]: refusal } }
  const { writes, refusals } = planValues([item], [current], { services: [], nodes: [], namespaces: [] }, "ours")
  return { writes: writes.length, refusals: refusals.size }
}

test("a rollback undoes the printed patch, although the controller has not seen the patch before", (t) => {
  t.deepEqual(planRollback("8/2"), { writes: 1, refusals: 0 })
})

test("a rollback that was itself refused stays refused", (t) => {
  t.deepEqual(planRollback("7/1"), { writes: 0, refusals: 1 })
})

test("a rollback without the patch writes nothing, so earlier edits stay", (t) => {
  t.deepEqual(planRollback("8/1"), { writes: 0, refusals: 0 })
})
