import { escapeControlCharacters, truncateText } from "./plain-text.ts"

/** The length at which output lines are truncated. A single annotation can hold 250,000 characters. */
const maxLineLength = 4_000

/** Escapes control characters and truncates long lines, because output includes untrusted text. */
const sanitize = (text: string): string =>
  escapeControlCharacters(text)
    .split("\n")
    .map((line) => truncateText(line, maxLineLength))
    .join("\n")

/** Prints a line to standard output. Unlike `console.log`, it does not suppress write errors. */
export const print = (text: string): void => void process.stdout.write(`${sanitize(text)}\n`)

/** Prints a line to standard error. */
export const printError = (text: string): void => void process.stderr.write(`${sanitize(text)}\n`)

/**
 * Exits the process when standard output fails. A closed pipe, as after `head`, is not an error. Any other failure
 * prints a message and exits with 1.
 */
export function exitOnOutputError(): void {
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EPIPE") process.exit()
    printError(`troupe: standard output cannot be written: ${describeSystemError(error)}`)
    process.exit(1)
  })
  // If stderr cannot be written, there is nowhere to print the error.
  process.stderr.on("error", () => process.exit(1))
}

const reasons: Readonly<Record<string, string>> = {
  ENOENT: "no such file or directory",
  EACCES: "permission denied",
  EISDIR: "the path is a directory",
  ENOTDIR: "a component of the path is not a directory",
  ENOSPC: "no space is left on the device",
  EROFS: "the file system is read-only",
  ECONNREFUSED: "connection refused",
  ECONNRESET: "connection reset by peer",
}

/** Returns a short description of a system error, without stack, path or system call. */
export function describeSystemError(thrown: unknown): string {
  const message = thrown instanceof Error ? thrown.message : String(thrown)
  const code = thrown instanceof Error && "code" in thrown ? String(thrown.code) : message
  return reasons[code] ?? code
}
