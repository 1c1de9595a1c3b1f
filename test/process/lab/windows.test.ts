import { spawnSync } from "node:child_process"
import fs from "node:fs"
import test from "ava"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"

test("if the platform is called Windows, the lab names WSL 2 and creates nothing", (t) => {
  const root = temporaryDirectory()
  const pretend = encodeURIComponent(`Object.defineProperty(process, "platform", { value: "win32" })`)
  const args = ["--import", `data:text/javascript,${pretend}`, "main.ts", "lab", "--script=demo"]
  t.like(spawnSync(process.execPath, args, { encoding: "utf8", env: { ...process.env, TROUPE_LAB_ROOT: root } }), {
    status: 1,
    stdout: "",
    stderr: "troupe: On Windows, run the test lab in WSL 2.\n",
  })
  t.deepEqual(fs.readdirSync(root), [])
})
