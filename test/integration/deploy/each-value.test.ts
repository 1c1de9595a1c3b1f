import { readFileSync, writeFileSync } from "node:fs"
import ava from "ava"
import { isMap, parse, parseDocument } from "yaml"
import { isObject } from "../../../common/json.ts"
import pkg from "../../../package.json" with { type: "json" }
import { helmProgram } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { differences } from "./differences.ts"
import { render } from "./helm.ts"
import type { Manifest } from "./manifests.ts"
import { release } from "../../../common/release.ts"

// An entry of each-value.yaml, which records the effect of each chart value.

interface Step {
  readonly beside?: object
  readonly values: object
  readonly changes?: readonly string[]
}

const file = new URL("each-value.yaml", import.meta.url)
const text = readFileSync(file, "utf8")
const steps = parse(text) as readonly Step[]
const rewrite = process.env["REWRITE"] === "1"
const test = requires(helmProgram)

const plain = new Map<string, Promise<Manifest[]>>()
const renderOnce = (values: object) => {
  const key = JSON.stringify(values)
  const rendering = plain.get(key) ?? render({ values })
  plain.set(key, rendering)
  return rendering
}

const seen: string[][] = []
test("each chart value has the expected effect", async (t) => {
  t.timeout(300_000)
  for (const { beside = {}, values, changes } of steps) {
    const changed = await render({ values: merged(beside, values) })
    const lines = differences(await renderOnce(beside), changed).map((line) =>
      line.replaceAll(pkg.version, "VERSION").replaceAll(release.image, "IMAGE"),
    )
    seen.push(lines)
    if (!rewrite) t.deepEqual(lines, changes ?? [], JSON.stringify(values))
    t.not(lines.length, 0, `${JSON.stringify(values)} changes nothing`)
  }
  if (rewrite) write()
})

ava("every key of values.yaml has a test step", (t) => {
  const values = parse(readFileSync(new URL("../../../deploy/chart/values.yaml", import.meta.url), "utf8")) as object
  const covered = new Set(steps.flatMap(({ beside = {}, values: set }) => [...keys(set), ...keys(beside)]))
  // Alerts and dashboards have tests of their own.
  const missing = keys(values).filter(
    (key) =>
      !/^(prometheus\.prometheusRule|dashboards)\./.test(key) &&
      ![...covered].some((one) => `${one}.`.startsWith(`${key}.`)),
  )
  t.deepEqual(missing, [])
})

/** Returns the paths of all scalar and empty values, and of objects whose schema belongs to Kubernetes or Prometheus. */
function keys(value: object, path = ""): string[] {
  return Object.entries(value).flatMap(([name, item]: [string, unknown]) => {
    const whole = `${path}${name}`
    const ends = /\.(securityContext|strategy|updateStrategy|tlsConfig|labels)$/.test(whole)
    return isObject(item) && Object.keys(item).length > 0 && !ends ? keys(item, `${whole}.`) : [whole]
  })
}

function merged(one: object, other: object): object {
  const result: Record<string, unknown> = { ...one }
  for (const [name, value] of Object.entries(other) as [string, unknown][]) {
    const old = result[name]
    result[name] = isObject(old) && isObject(value) ? merged(old, value) : value
  }
  return result
}

function write(): void {
  const document = parseDocument(text)
  for (const [at, lines] of seen.entries()) {
    const step = document.getIn([at])
    if (isMap(step)) step.set("changes", document.createNode(lines))
  }
  writeFileSync(file, document.toString({ lineWidth: 0, flowCollectionPadding: false }))
}
