import fs from "node:fs"
import test from "ava"
import { parse } from "yaml"
import { isObject } from "../../../common/json.ts"
import { type NameList, stableNames } from "../../../deploy/stable-names.ts"
import { describeCurrentNames } from "../../support/deploy/current-names.ts"

const current = describeCurrentNames()
const read = (...patterns: string[]) =>
  fs
    .globSync(patterns)
    .map((file) => fs.readFileSync(file, "utf8"))
    .join("\n")

for (const section of Object.keys(current) as (keyof NameList)[])
  test(`no stable name among the ${section} has gone or changed`, (t) => {
    const promised = stableNames[section]
    t.deepEqual(Object.fromEntries(Object.keys(promised).map((name) => [name, current[section][name]])), promised)
  })

/** The names of the experimental features and of the witness stay alpha, even if a guide or an alert uses them. */
const experimental =
  /address_source|addressSources|apiServer\.|troupe_kernel_|routeImport|\/import-|election[-_]polic|\/hostname|witness/

/** Lists the names that `isOwed` selects, and that the list lacks. */
const listMissing = (section: keyof NameList, isOwed: (name: string) => boolean) =>
  Object.keys(current[section]).filter(
    (name) => isOwed(name) && !experimental.test(name) && !(name in stableNames[section]),
  )

test("what a guide, an alert or the dashboard uses is stable", (t) => {
  const text = read("docs/guides/*.md", "deploy/chart/files/{alerts.yaml,dashboard.json}")
  const words = new Set(text.match(/\w[\w./-]*\w/g))
  for (const section of ["metrics", "values", "annotations"] as const)
    t.deepEqual(
      listMissing(section, (name) => words.has(name)),
      [],
    )
})

test("each alert is stable", (t) => {
  t.deepEqual(stableNames.alerts, current.alerts)
})

test("what MetalLB has is stable", (t) => {
  const values: unknown = parse(read("test/support/deploy/metallb-values.yaml"), { merge: true })
  const hasValue = (name: string) =>
    name.split(".").reduce((at, key) => (isObject(at) ? at[key] : undefined), values) !== undefined
  const ownKinds = /^(AddressSource|BGPSessionState|ServiceReport|SilentNodeReport)\./

  const missing = [
    ...listMissing("values", hasValue),
    ...listMissing("metrics", (name) => !name.startsWith("troupe_")),
    ...listMissing("annotations", (name) => name.startsWith("metallb.")),
    ...listMissing("fields", (name) => !ownKinds.test(name)),
  ]
  t.deepEqual(missing, [])
})
