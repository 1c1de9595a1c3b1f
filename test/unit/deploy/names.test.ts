import fs from "node:fs"
import test from "ava"
import { apiGroup } from "../../../common/api-group.ts"

const read = (file: string) => fs.readFileSync(file, "utf8")

test("the manifests and the chart default to an image that no registry can serve", (t) => {
  const text = fs.globSync("deploy/**/*.{yaml,tpl}").map(read).join("\n")
  const registries = [...text.matchAll(/([\w-]+\.[\w.-]+)\/troupe\b/g)].map(([, host]) => host)
  t.deepEqual([...new Set(registries)], ["troupe.invalid"])
})

test("only one source file spells out the API group", (t) => {
  const sources = fs.globSync(["!(node_modules|test)/**/*.ts", "test/dev-cluster/**/*.ts"])
  const withoutComments = (file: string) => read(file).replaceAll(/^\s*(\/\/|\/?\*).*/gm, "")
  t.deepEqual(
    sources.filter((file) => withoutComments(file).includes(apiGroup)),
    ["common/api-group.ts"],
  )
})

test("the docs give the image the tag that the chart expects", (t) => {
  const text = fs.globSync(["README.md", "{docs,deploy}/**/*.md"]).map(read).join("\n")
  const tags = [...text.matchAll(/\/troupe:(\d[\w.-]*)/g)].map(([, tag]) => tag)
  t.deepEqual([...new Set(tags)], [/^appVersion: "?([\w.-]+)/m.exec(read("deploy/chart/Chart.yaml"))?.[1]])
})
