import { execFileSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"

interface Descriptor {
  readonly digest: string
  readonly platform?: { readonly architecture: string }
}
interface Index {
  readonly manifests: readonly Descriptor[]
}
interface Manifest {
  readonly layers: readonly Descriptor[]
}

/** Unpacks the layers of one platform into `root`, with tools that are independent of the image's writer. */
export function unpack(archive: string, architecture: string, root: string): void {
  const layout = fs.mkdtempSync(`${root}.layout-`)
  try {
    execFileSync("tar", ["-xf", archive, "-C", layout])
    const blob = (digest: string) => path.join(layout, "blobs", digest.replace(":", "/"))
    const read = (file: string) => JSON.parse(fs.readFileSync(file, "utf8")) as Index & Manifest
    const index = read(blob(read(path.join(layout, "index.json")).manifests[0]?.digest ?? ""))
    const found = index.manifests.find(({ platform }) => platform?.architecture === architecture)
    if (found === undefined) throw new Error(`the image is not for ${architecture}`)
    fs.mkdirSync(root, { recursive: true })
    for (const { digest } of read(blob(found.digest)).layers) {
      execFileSync("tar", ["--xattrs", "--xattrs-include=security.capability", "-xzpf", blob(digest), "-C", root])
    }
  } finally {
    fs.rmSync(layout, { recursive: true })
  }
}
