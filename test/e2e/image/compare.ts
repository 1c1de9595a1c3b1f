// Checks that `docker build` has made the image of a release. Needs root and getcap.
//
//   node test/e2e/image/compare.ts amd64 RELEASE-ARCHIVE ARCHIVE-OF-DOCKER-SAVE
import assert from "node:assert/strict"
import fs from "node:fs"
import os from "node:os"
import { describeFiles, unpack } from "./archive.ts"

/** @throws {Error} if the images differ in a file, its mode, owner or capabilities, or in how a container starts. */
export function compareImages(architecture: string, released: string, built: string): void {
  const directory = fs.mkdtempSync(`${os.tmpdir()}/troupe-compare-`)
  function describe(archive: string, root: string) {
    const settings = unpack(archive, architecture, root)
    const { Entrypoint, Cmd, Env, User, WorkingDir } = settings.config
    // Docker writes an empty value where the release has none.
    const start = [Entrypoint, Cmd, Env, User, WorkingDir].map((value) => value || undefined)
    return { architecture: settings.architecture, start, files: describeFiles(root) }
  }

  try {
    const expected = describe(released, `${directory}/released`)
    assert.match(expected.files.join("\n"), /^\.\/bin\/node .*cap_net_raw/m)
    assert.deepEqual(describe(built, `${directory}/built`), expected)
  } finally {
    fs.rmSync(directory, { recursive: true })
  }
}

if (import.meta.main) {
  const [architecture = "", released = "", built = ""] = process.argv.slice(2)
  compareImages(architecture, released, built)
  console.log(`The two images for ${architecture} are the same.`)
}
