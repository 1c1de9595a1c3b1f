import fs from "node:fs"
import test from "ava"
import { apiGroup } from "../../../common/api-group.ts"
import { release } from "../../../common/release.ts"

const read = (file: string) => fs.readFileSync(file, "utf8")

test("the manifests and the chart default to the release's image alone", (t) => {
  const text = fs.globSync("deploy/**/*.{yaml,tpl}").map(read).join("\n")
  const others = text
    .replaceAll(release.image, "")
    .replaceAll(release.chart, "")
    .replaceAll(/runbook_url: .*/g, "")
  t.is(others.match(/[\w-]+\.[\w.-]+\/troupe\b/g), null)
})

test("only one source file spells out the API group", (t) => {
  const sources = fs.globSync(["!(node_modules|test)/**/*.ts", "test/dev-cluster/**/*.ts"])
  const withoutComments = (file: string) => read(file).replaceAll(/^\s*(\/\/|\/?\*).*/gm, "")
  t.deepEqual(
    sources.filter((file) => withoutComments(file).includes(apiGroup)),
    ["common/api-group.ts"],
  )
})
