import test from "ava"
import * as fc from "fast-check"
import { validateTypes, validateSchema } from "../../../../config/resources/check.ts"
import {
  enumSchema,
  booleanSchema,
  integerSchema,
  stringMapSchema,
  arraySchema,
  objectSchema,
  type TypedSchema,
  stringSchema,
} from "../../../../config/resources/schema.ts"
import { specSchemas } from "../../../../config/resources/specs.ts"

const against = (schema: TypedSchema, value: unknown): readonly string[] => {
  const read = validateSchema(schema, value, "spec")
  return read.ok ? [] : read.error.map(({ message }) => message)
}

test("a valid pool is returned unchanged, and an invalid one gives each field and rule", (t) => {
  const { IPAddressPool: pool } = specSchemas
  const good = { addresses: ["192.168.1.0/24"], serviceAllocation: { priority: -1 } }
  t.deepEqual(validateSchema(pool, good, "spec"), { ok: true, value: good })
  t.deepEqual(against(pool, { addresses: ["192.168.1.0/24", 4], autoAssign: "yes" }), [
    "spec.addresses[1] must be a string",
    "spec.autoAssign must be true or false",
  ])
  t.deepEqual(against(pool, {}), ["spec.addresses is required"])
  t.deepEqual(against(pool, undefined), ["spec must be an object"])
  t.is(against(pool, { addresses: Array(100_000).fill(0) }).length, 10, "the first few are enough")
})

test("null is absent", (t) => {
  const { BGPPeer: peer } = specSchemas
  const selector = { matchLabels: { a: null, b: "c" }, matchExpressions: null }
  t.deepEqual(validateSchema(peer, { myASN: 64512, peerPort: null, nodeSelectors: [selector] }, "spec"), {
    ok: true,
    value: { myASN: 64512, nodeSelectors: [{ matchLabels: { b: "c" } }] },
  })
  t.deepEqual(against(peer, { myASN: null }), ["spec.myASN is required"])
})

test("a BigInt becomes a number", (t) => {
  t.deepEqual(validateSchema(integerSchema(), 10n ** 17n, "spec"), { ok: true, value: 10 ** 17 })
})

for (const [schema, value, rule] of [
  [stringSchema(), 1, "must be a string"],
  [booleanSchema(), "true", "must be true or false"],
  [integerSchema(), 1.5, "must be a whole number"],
  [arraySchema(stringSchema()), "a", "must be a list"],
  [stringMapSchema(), [], "must be an object"],
] as const satisfies readonly (readonly [TypedSchema, unknown, string])[])
  test(`a wrong type: ${rule}`, (t) => {
    t.deepEqual(against(schema, value), [`spec ${rule}`])
    t.false(validateTypes<unknown>(schema, value, "spec").ok)
  })

for (const [schema, good, bad, rule] of [
  [integerSchema({ minimum: 1 }), 1, 0, "must be at least 1"],
  [integerSchema({ maximum: 4_294_967_295 }), 4_294_967_295, 4_294_967_296, "must be at most 4294967295"],
  [integerSchema({ format: "int32" }), 2 ** 31 - 1, 2 ** 31, "must be at most 2147483647"],
  [integerSchema({ format: "int32", maximum: 255 }), 255, 2 ** 32, "must be at most 255"],
  [stringSchema({ minLength: 2 }), "ab", "a", "must have at least 2 characters"],
  [stringSchema({ maxLength: 1 }), "😀", "ab", "must have at most 1 characters"],
  [stringSchema({ pattern: "^a+$" }), "aa", "ab", "must match ^a+$"],
  [stringSchema({ format: "date-time" }), "2026-01-02T03:04:05.000000Z", "soon", "must be a time (RFC 3339)"],
  [enumSchema({ enum: ["internal", "external"] }), "internal", "any", "must be internal or external"],
  [arraySchema(stringSchema(), { minItems: 1 }), ["a"], [], "must have at least 1 items"],
  [arraySchema(stringSchema(), { maxItems: 1 }), ["a"], ["a", "b"], "must have at most 1 items"],
] as const satisfies readonly (readonly [TypedSchema, unknown, unknown, string])[])
  test(`an exceeded limit: ${rule}`, (t) => {
    t.deepEqual(against(schema, good), [])
    t.deepEqual(against(schema, bad), [`spec ${rule}`])
    t.true(validateTypes<unknown>(schema, bad, "spec").ok)
  })

test("validation never throws, and is idempotent", async (t) => {
  const field = objectSchema(
    "",
    { a: stringSchema(), b: arraySchema(stringMapSchema()), ["__proto__"]: integerSchema() },
    ["a"],
  )
  await fc.assert(
    fc.property(fc.anything(), fc.constantFrom<TypedSchema>(field, ...Object.values(specSchemas)), (value, schema) => {
      const read = validateSchema(schema, value, "spec")
      if (read.ok) t.deepEqual(validateSchema(schema, read.value, "spec"), read)
    }),
  )
  t.pass()
})
