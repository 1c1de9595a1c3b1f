import { execFileSync } from "node:child_process"
import fs from "node:fs"
import test from "ava"
import { shell } from "../../../common/plain-text.ts"

test("a shell takes each value of a printed command as one argument", (t) => {
  const values = ["$(id)", "`id`", "a; id", "it's", "a b", "*", "~", "'\\''", "eth0.7", "2001:db8::1"]
  const printed = execFileSync("sh", ["-c", shell`printf '%s\\n' ${values} ${"$HOME"}`], { encoding: "utf8" })
  t.deepEqual(printed.trimEnd().split("\n"), [...values, "$HOME"])
  t.is(shell`ip route get ${"2001:db8::1"} dev ${"eth0.7"}`, "ip route get 2001:db8::1 dev eth0.7")
})

test("no advice puts a value into a command without quoting it", (t) => {
  const files = fs.globSync("{diagnosis,command/admin,command/ui}/**/*.ts")
  const unquoted = /(?:\brun:\s+`|[=(,]\s+`(?:kubectl|ip|sysctl|tcpdump) )[^`]*\$\{.*/g
  t.true(files.length > 0)
  t.deepEqual(
    files.flatMap((file) => fs.readFileSync(file, "utf8").match(unquoted) ?? []),
    [],
  )
})
