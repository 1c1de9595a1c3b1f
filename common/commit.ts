import { existsSync, readFileSync } from "node:fs"
import path from "node:path"

/** The bundler sets it. It is empty if the sources had no commit. */
declare const bundledCommit: string | undefined

/** Returns the first digits of the commit of a clone. It reads the files, because the Dockerfile's build stage has no Git. */
export function readCommit(project: string): string | undefined {
  const read = (name: string) => {
    const file = path.join(project, ".git", name)
    return existsSync(file) ? readFileSync(file, "utf8").trim() : undefined
  }
  const head = read("HEAD")
  const branch = head?.startsWith("ref: ") ? head.slice(5) : undefined
  const findPacked = () =>
    read("packed-refs")
      ?.split("\n")
      .find((line) => line.endsWith(` ${branch}`))
  return (branch === undefined ? head : (read(branch) ?? findPacked()))?.slice(0, 9)
}

/** Returns the commit from which this program was built, if that is known. */
export const findCommit = (): string | undefined =>
  typeof bundledCommit === "string" ? bundledCommit || undefined : readCommit(path.join(import.meta.dirname, ".."))
