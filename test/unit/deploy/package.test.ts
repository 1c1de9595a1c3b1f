import fs from "node:fs"
import test from "ava"
import pkg from "../../../package.json" with { type: "json" }

// koffi itself has an install script, at which pnpm fails and npm warns. Its JavaScript is bundled.
test("the command's package depends only on the addons of the bundled koffi", (t) => {
  const koffi = JSON.parse(fs.readFileSync("node_modules/koffi/package.json", "utf8")) as typeof pkg
  t.false("dependencies" in pkg)
  const addons = Object.entries(koffi.optionalDependencies)
  const supported = addons.filter(([name]) => /-(linux|darwin|win32)-(x64|arm64)$/.test(name))
  t.deepEqual(pkg.optionalDependencies, Object.fromEntries(supported))
})
