import test from "ava"
import { omitUndefined } from "../../../common/omit-undefined.ts"

interface Route {
  readonly prefix: string
  readonly med?: number
  readonly families?: readonly ("ipv4" | "ipv6")[]
}

const unknownMed = undefined as number | undefined

test("a field that is undefined is absent, every other value stays", (t) => {
  const route: Route = omitUndefined({ prefix: "192.0.2.10/32", med: unknownMed, families: ["ipv4"] })
  t.deepEqual(route, { prefix: "192.0.2.10/32", families: ["ipv4"] })
  t.false("med" in route)

  const values: { [name: string]: unknown } = omitUndefined({
    zero: 0,
    no: false,
    empty: "",
    nothing: null,
    absent: undefined,
  })
  t.deepEqual(values, { zero: 0, no: false, empty: "", nothing: null })
})

test("undefined also removes a field of an object that was spread earlier", (t) => {
  const before: Route = { prefix: "192.0.2.10/32", med: 5 }
  const after: Route = omitUndefined({ ...before, med: unknownMed })
  t.deepEqual(after, { prefix: "192.0.2.10/32" })
  t.deepEqual(before, { prefix: "192.0.2.10/32", med: 5 })
})

test("types: each of several shapes keeps its own fields", (t) => {
  type Message = { readonly kind: "up"; readonly sinceMs?: number } | { readonly kind: "down"; readonly error?: string }
  const sent: Message[] = []
  const send = (message: Message) => sent.push(message)
  send(omitUndefined({ kind: "up", sinceMs: unknownMed }))
  send(omitUndefined({ kind: "down", error: "refused" }))
  // @ts-expect-error: a session that is up has no error
  send(omitUndefined({ kind: "up", error: "refused" }))
  t.deepEqual(sent.slice(0, 2), [{ kind: "up" }, { kind: "down", error: "refused" }])
})

// TypeScript must reject these calls. `npm run check -- types` fails if it does not.
test("types: a required field cannot be undefined, missing or misspelt", (t) => {
  const wrong: Route[] = [
    // @ts-expect-error: a route has a prefix
    omitUndefined({ prefix: undefined, med: 5 }),
    // @ts-expect-error: a route has a prefix
    omitUndefined({ med: 5 }),
    // @ts-expect-error: no such field
    omitUndefined({ prefix: "192.0.2.10/32", metric: 5 }),
    // @ts-expect-error: without `omitUndefined`, a field that may be absent is not undefined
    { prefix: "192.0.2.10/32", med: unknownMed },
  ]
  t.is(wrong.length, 4)
})

test("a field `__proto__` of parsed JSON does not become the prototype", (t) => {
  const copy = omitUndefined<object>(JSON.parse('{"__proto__": {"admin": true}}') as object)
  t.false("admin" in copy)
})
