import test from "ava"
import { readDocuments } from "../../../../command/admin/manifests/documents.ts"
import { readInput } from "../../../../command/admin/manifests/input.ts"

const head = '"apiVersion": "v1", "kind": "ConfigMap"'
const nest = (levels: number) => "[".repeat(levels) + "]".repeat(levels)
const asJson = (value: string) => `{${head}, "x": ${value}}`
const asYaml = (value: string) => `apiVersion: v1\nkind: ConfigMap\nx: ${value}\n`
const listUnchecked = (text: string) => readInput([{ name: "f", text }]).unchecked.map((one) => one.text)

test("a document may have 100 levels, in JSON and in YAML", (t) => {
  for (const write of [asJson, asYaml]) {
    t.deepEqual(listUnchecked(write(nest(99))), [])
    for (const levels of [100, 20_000])
      t.deepEqual(listUnchecked(write(nest(levels))), ["a document is nested more than 100 levels deep"])
  }
})

test("too many objects, and aliases that expand too far, are refused with the limit", (t) => {
  const multiply = (first: string, levels: number) =>
    Array.from(
      { length: levels },
      (_, i) =>
        `a${i}: &a${i} [${Array(10)
          .fill(i === 0 ? first : `*a${i - 1}`)
          .join()}]`,
    ).join("\n")
  t.deepEqual(listUnchecked("{}".repeat(100_001)), ["the input has more than 100000 objects"])
  t.deepEqual(listUnchecked(multiply("1", 30)), ["the input has more than 5000000 keys and values"])
  t.deepEqual(listUnchecked(multiply("x".repeat(10_000), 4)), ["the input's aliases expand to more than 64 MiB"])
})

test("the parser stops at the limit of values, before it reaches a later error", (t) => {
  const read = (values: number) => [
    ...readDocuments(asYaml(`[${"1,".repeat(values)}`), { nodes: 100, characters: 1e6 }),
  ]
  t.true(read(80).some((document) => "error" in document))
  t.throws(() => read(110), { message: /keys and values/ })
})

test("documents that kubectl would skip are an error that names the line ends", (t) => {
  const text = `${asYaml("1")}---\n${asYaml("2")}`.replaceAll("\n", "\r")
  t.regex(readInput([{ name: "f", text }]).errors[0]?.text ?? "", /would skip a document.*LF or CRLF/)
})

test("a file with only an apiVersion is a broken manifest, and a chart's description is none", (t) => {
  const read = (text: string) => readInput([{ name: "f", text, isFound: true }])
  t.like(read("apiVersion: metallb.io/v1beta1\nKind: L2Advertisement\n").errors, [{ text: "the object has no kind" }])
  t.like(read("apiVersion: v2\nname: shop\n"), { skipped: ["f"] })
})

test("a folder needs -k if its kustomization does not list one of its files", (t) => {
  const check = (resources: string) =>
    readInput([
      { name: "d/kustomization.yaml", text: `resources: [${resources}]` },
      ...["d/a.yaml", "d/b.yaml"].map((name) => ({ name, text: asYaml("1") })),
    ]).unchecked.length
  t.deepEqual([check("a.yaml, b.yaml"), check("a.yaml")], [0, 1])
})
