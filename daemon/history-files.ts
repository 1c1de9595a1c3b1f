import fs from "node:fs/promises"
import path from "node:path"
import type { Log } from "../common/log.ts"
import type { HistoryFiles } from "../actors/history/history.ts"
import { describeSystemError } from "../common/output.ts"

/** The size limit of the write queue. New history entries are dropped while it is exceeded. */
const maxQueuedCharacters = 4 * 1024 * 1024
/** Limits each file read to half of Node's maximum string length. */
const maxReadBytes = 256 * 1024 * 1024

/**
 * Writes the event history to disk, in a current file and one rotated file. Writes never block. If the disk is full or too slow,
 * entries are dropped and counted.
 */
export class HistoryFileWriter implements HistoryFiles {
  readonly #file: string
  readonly #maxBytes: number
  readonly #log: Log
  #waiting: { readonly text: string; readonly count: number; readonly isNew: boolean }[] = []
  #waitingCharacters = 0
  #writing: Promise<void> | undefined
  #hasWritten = false
  #isFailing = false
  lost = 0

  constructor(file: string, maxBytes: number, log: Log) {
    this.#file = file
    this.#maxBytes = maxBytes
    this.#log = log
  }

  async read(): Promise<{ readonly lines: readonly string[]; readonly characters: number }> {
    await this.flush()
    await fs.mkdir(path.dirname(this.#file)).catch(() => undefined) // Ignore errors here, because a later write reports them.
    const rotated = await this.#readTail(this.#rotatedFile)
    const current = await this.#readTail(this.#file)
    // Split each history file separately, because their concatenation could exceed the maximum string length.
    const lines = [rotated, current].flatMap((text) => text.split("\n").filter((line) => line !== ""))
    return { lines, characters: current.length }
  }

  append(lines: readonly string[]): void {
    this.#write(lines, false)
  }

  rotate(lines: readonly string[]): void {
    this.#write(lines, true)
  }

  async flush(): Promise<void> {
    await this.#writing
  }

  get #rotatedFile(): string {
    return `${this.#file}.1`
  }

  /** Reads a history file. If the file is unusually large, reads only its end. */
  async #readTail(file: string): Promise<string> {
    try {
      const handle = await fs.open(file)
      try {
        const { size } = await handle.stat()
        // A history file starts with the active entries of all Services, which can exceed the file's size limit.
        // So read up to eight times that limit.
        const length = Math.min(size, 8 * this.#maxBytes, maxReadBytes)
        const { buffer, bytesRead } = await handle.read(Buffer.alloc(length), 0, length, size - length)
        return buffer.toString("utf8", 0, bytesRead)
      } finally {
        await handle.close()
      }
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code !== "ENOENT") this.#logFailure("read", thrown)
      return ""
    }
  }

  #write(lines: readonly string[], isNew: boolean): void {
    const text = lines.map((line) => `${line}\n`).join("")
    if (this.#waitingCharacters > maxQueuedCharacters) {
      this.lost += lines.length
      return
    }
    this.#waiting.push({ text, count: lines.length, isNew })
    this.#waitingCharacters += text.length
    this.#writing ??= this.#writeAll().finally(() => {
      this.#writing = undefined
    })
  }

  async #writeAll(): Promise<void> {
    // Wait for the next event loop iteration, so that all entries added until then are written together.
    await new Promise(setImmediate)
    while (this.#waiting.length > 0) {
      const next = this.#waiting.findIndex(({ isNew }, i) => isNew && i > 0)
      const batch = this.#waiting.splice(0, next < 0 ? this.#waiting.length : next)
      const text = batch.map((item) => item.text).join("")
      this.#waitingCharacters -= text.length
      try {
        if (batch[0]?.isNew === true) await fs.rename(this.#file, this.#rotatedFile).catch(ignoreMissingFile)
        // The first write starts with a newline, because the previous process may have been killed in the middle of a line.
        await fs.appendFile(this.#file, this.#hasWritten ? text : `\n${text}`, { mode: 0o600 })
        this.#hasWritten = true
        if (this.#isFailing) this.#log.info("writes to the event history file succeed again", { file: this.#file })
        this.#isFailing = false
      } catch (thrown) {
        for (const { count } of batch) this.lost += count
        this.#logFailure("write", thrown)
      }
    }
  }

  /** Logs a failure to read or write the history file. Of several failures in a row, only the first is logged. */
  #logFailure(op: "read" | "write", thrown: unknown): void {
    if (!this.#isFailing)
      this.#log.warn(`cannot ${op} the event history file, but new entries are still kept in memory`, {
        file: this.#file,
        error: describeSystemError(thrown),
      })
    this.#isFailing = true
  }
}

function ignoreMissingFile(thrown: unknown): void {
  if ((thrown as NodeJS.ErrnoException).code !== "ENOENT") throw thrown
}
