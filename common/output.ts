import fs from "node:fs"
import { plainText, shortened } from "./plain-text.ts"
import { UserError } from "./user-error.ts"

/** No line that a person reads is longer; one annotation of a Service may hold 250,000 characters. */
const longestLine = 4_000

/** For people: much of it was written by others, who must not draw on the reader's terminal. */
const readable = (text: string): string =>
  plainText(text)
    .split("\n")
    .map((line) => shortened(line, longestLine))
    .join("\n")

/** What a command has to say, on standard output. `console.log` would hide that it could not be written. */
export const print = (text: string): void => void process.stdout.write(`${readable(text)}\n`)

/** One sentence on standard error. */
export const complain = (text: string): void => void process.stderr.write(`${readable(text)}\n`)

/**
 * Ends the program when standard output is gone. A reader that has left, as `head` does, has seen enough: that is no
 * fault. Anything else, as a full disk, is one sentence and exit code 1.
 */
export function endWithOutput(): void {
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EPIPE") process.exit()
    complain(`troupe: standard output cannot be written: ${reasonOf(error)}`)
    process.exit(1)
  })
  // Nobody is left to be told.
  process.stderr.on("error", () => process.exit(1))
}

/** Writes a file that a person named; a UserError says why it cannot be. */
export function save(file: string, text: string): void {
  try {
    fs.writeFileSync(file, text)
  } catch (thrown) {
    throw new UserError(`${file} cannot be written: ${reasonOf(thrown)}`)
  }
}

const reasons: Readonly<Record<string, string>> = {
  ENOENT: "no such file or directory",
  EACCES: "permission denied",
  EISDIR: "it is a directory",
  ENOTDIR: "a part of the path is no directory",
  ENOSPC: "no space is left on the device",
  EROFS: "the file system is read-only",
  ECONNREFUSED: "connection refused",
  ECONNRESET: "it closed the connection",
}

/** The words of a system error, without a stack, a path or the name of a system call. */
export function reasonOf(thrown: unknown): string {
  const said = thrown instanceof Error ? thrown.message : String(thrown)
  const code = thrown instanceof Error && "code" in thrown ? String(thrown.code) : said
  return reasons[code] ?? code
}
