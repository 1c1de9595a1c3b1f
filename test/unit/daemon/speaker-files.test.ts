import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import test from "ava"
import { readExcludedInterfaces } from "../../../daemon/speaker-files.ts"

const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-files-"))
test.after.always(() => fs.rmSync(directory, { recursive: true }))

const written = (name: string, content: string): string => {
  const file = path.join(directory, name)
  fs.writeFileSync(file, content)
  return file
}

test("excluded interfaces: MetalLB's file becomes one unanchored expression", (t) => {
  const file = written("exclude.yaml", 'announcedInterfacesToExclude: ["^docker.*", "^cbr.*"]\n')
  const pattern = readExcludedInterfaces(file) ?? ""
  t.true(new RegExp(pattern).test("docker0"))
  t.true(new RegExp(pattern).test("cbr1"))
  t.false(new RegExp(pattern).test("eth0"))
})

test("excluded interfaces: no file, an empty file and an empty list exclude nothing", (t) => {
  t.is(readExcludedInterfaces(path.join(directory, "none.yaml")), undefined)
  t.is(readExcludedInterfaces(written("empty.yaml", "")), undefined)
  t.is(readExcludedInterfaces(written("list.yaml", "announcedInterfacesToExclude: []\n")), undefined)
})

for (const [name, content] of [
  ["bad expression", 'announcedInterfacesToExclude: ["("]\n'],
  ["no list", "announcedInterfacesToExclude: eth0\n"],
  ["no YAML", "a: [\n"],
] as const) {
  test(`excluded interfaces: ${name} stops the start with an error that names the file`, (t) => {
    const file = written(`${name}.yaml`, content)
    const error = t.throws(() => readExcludedInterfaces(file))
    t.regex(error.message, /^failed to parse announcedInterfacesToExclude from configMap: /)
    t.true(error.message.includes(file))
  })
}
