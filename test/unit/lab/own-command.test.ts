import { execSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import test from "ava"
import { getTroupeCommand } from "../../../lab/view.ts"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"

test("the printed command runs this program from any directory", (t) => {
  const program = fileURLToPath(new URL("../../../bin/troupe.mjs", import.meta.url))
  const [own, other] = [temporaryDirectory(), temporaryDirectory()]
  fs.symlinkSync(program, path.join(own, "troupe"))
  fs.writeFileSync(path.join(other, "troupe"), "")
  t.is(getTroupeCommand(`/nowhere:${own}:${other}`), "troupe")

  const readFirstWord = (command: string) => execSync(`set -- ${command}; printf %s "$1"`, { encoding: "utf8" })
  t.is(readFirstWord(getTroupeCommand(`${other}:${own}`)), program, "another program has the name")
  t.is(readFirstWord(getTroupeCommand("/nowhere")), program)

  const ofNpx = path.join(other, "node_modules/.bin")
  fs.mkdirSync(ofNpx, { recursive: true })
  fs.symlinkSync(program, path.join(ofNpx, "troupe"))
  t.is(readFirstWord(getTroupeCommand(ofNpx)), program, "only npx has the name on its PATH")
})
