import test from "ava"
import { buildPageFiles } from "../../../../../command/ui/web/page-files.ts"

test("each file that the page imports is served", (t) => {
  const { files } = buildPageFiles()
  const imported = Object.entries(files).flatMap(([path, { text }]) =>
    Array.from(text.matchAll(/\bfrom "(\.[^"]+)"/g), ([, name = ""]) => new URL(name, `http://page${path}`).pathname),
  )
  t.true(imported.includes("/app.ts"))
  t.deepEqual(
    imported.filter((path) => files[path] === undefined),
    [],
  )
})
