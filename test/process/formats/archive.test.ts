import { execFile } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { promisify } from "node:util"
import { gunzipSync } from "node:zlib"
import test from "ava"
import tar from "tar-stream"
import { locateSample } from "../../support/formats/samples.ts"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"

test("the objects in an archive of version 1 explain each Service as they did then", async (t) => {
  const directory = temporaryDirectory()
  const entries = tar.extract()
  entries.end(gunzipSync(fs.readFileSync(locateSample("collect.tar.gz"))))
  for await (const entry of entries) {
    const file = path.join(directory, entry.header.name.replace(/^[^/]+/, ""))
    fs.mkdirSync(path.dirname(file), { recursive: true })
    await fs.promises.writeFile(file, entry as AsyncIterable<Buffer>)
  }

  for (const service of ["web", "shop", "wiki"]) {
    const args = ["command/cli/main.ts", "explain", service, "--state", `${directory}/objects`]
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args)
    const listFacts = (text: string) => new Set(text.match(/\b(node-\d|[\d.]{7,}\d|segment|routed|lan)\b/g))
    t.deepEqual(listFacts(stdout), listFacts(fs.readFileSync(`${directory}/explain/default/${service}.txt`, "utf8")))
    t.regex(stdout, /node-\d/)
    t.is(stderr, "")
  }
})
