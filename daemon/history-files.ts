import fs from "node:fs/promises"
import path from "node:path"
import type { HistoryFiles } from "../actors/history/history.ts"
import type { Log } from "../supervision/actor.ts"
import { reasonOf } from "../common/output.ts"

/** When so many characters wait for a slow disk, further lines are lost. */
const mostWaiting = 4 * 1024 * 1024
/** Node cannot put more than twice as much into one text. */
const longestText = 256 * 1024 * 1024

/**
 * Two files in a directory: the one that is written, and the one before it. A disk that is full or slow costs entries, which
 * are counted, and nothing else: nobody waits for it.
 */
export class EntryFiles implements HistoryFiles {
  readonly #file: string
  readonly #mostBytes: number
  readonly #log: Log
  #waiting: { readonly text: string; readonly count: number; readonly isNew: boolean }[] = []
  #waitingCharacters = 0
  #writing: Promise<void> | undefined
  #hasWritten = false
  #isFailing = false
  lost = 0

  constructor(file: string, mostBytes: number, log: Log) {
    this.#file = file
    this.#mostBytes = mostBytes
    this.#log = log
  }

  async read(): Promise<{ readonly lines: readonly string[]; readonly characters: number }> {
    await this.flush()
    await fs.mkdir(path.dirname(this.#file)).catch(() => undefined) // it is there, or writing will say what is wrong
    const before = await this.#end(this.#before)
    const present = await this.#end(this.#file)
    // Together the two may be longer than a text can be.
    const lines = [before, present].flatMap((text) => text.split("\n").filter((line) => line !== ""))
    return { lines, characters: present.length }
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

  get #before(): string {
    return `${this.#file}.1`
  }

  /**
   * A file begins with the entries that still hold. In a cluster with very many Services these alone are longer than a usual
   * file, so much more is read. But a file that somebody else has put there may be of any length.
   */
  async #end(file: string): Promise<string> {
    try {
      const handle = await fs.open(file)
      try {
        const { size } = await handle.stat()
        const length = Math.min(size, 8 * this.#mostBytes, longestText)
        const { buffer, bytesRead } = await handle.read(Buffer.alloc(length), 0, length, size - length)
        return buffer.toString("utf8", 0, bytesRead)
      } finally {
        await handle.close()
      }
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code !== "ENOENT") this.#failed("read", thrown)
      return ""
    }
  }

  #write(lines: readonly string[], isNew: boolean): void {
    const text = lines.map((line) => `${line}\n`).join("")
    if (this.#waitingCharacters > mostWaiting) {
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
    // All that is told within this turn of the event loop is one write.
    await new Promise(setImmediate)
    while (this.#waiting.length > 0) {
      const next = this.#waiting.findIndex(({ isNew }, i) => isNew && i > 0)
      const some = this.#waiting.splice(0, next < 0 ? this.#waiting.length : next)
      const text = some.map((one) => one.text).join("")
      this.#waitingCharacters -= text.length
      try {
        if (some[0]?.isNew === true) await fs.rename(this.#file, this.#before).catch(unlessMissing)
        // An earlier life may have been killed in the middle of a line.
        await fs.appendFile(this.#file, this.#hasWritten ? text : `\n${text}`, { mode: 0o600 })
        this.#hasWritten = true
        if (this.#isFailing) this.#log.info("the history is written to its file again", { file: this.#file })
        this.#isFailing = false
      } catch (thrown) {
        for (const { count } of some) this.lost += count
        this.#failed("write", thrown)
      }
    }
  }

  /** Once for as long as it is so. */
  #failed(op: "read" | "write", thrown: unknown): void {
    if (!this.#isFailing)
      this.#log.warn(`cannot ${op} the file of the history; memory still has it`, {
        file: this.#file,
        error: reasonOf(thrown),
      })
    this.#isFailing = true
  }
}

function unlessMissing(thrown: unknown): void {
  if ((thrown as NodeJS.ErrnoException).code !== "ENOENT") throw thrown
}
