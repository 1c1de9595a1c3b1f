import { globSync, readFileSync } from "node:fs"
import test from "ava"
import { renderMetricsPage } from "../../../deploy/metrics-page.ts"

test("the metrics reference lists every metric that the daemons' source names", (t) => {
  const page = renderMetricsPage()
  const names = globSync("daemon/**/*.ts").flatMap(
    (file) => readFileSync(file, "utf8").match(/(?<=")(troupe|metallb)_\w+(?=")/g) ?? [],
  )
  t.true(names.length > 50)
  t.deepEqual(
    names.filter((name) => !page.includes(`\`${name}\``)),
    [],
  )
})
