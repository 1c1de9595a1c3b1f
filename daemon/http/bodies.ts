import type { IncomingMessage } from "node:http"

interface Reading {
  bytes: number
  /** Undefined once the body is complete. */
  drop: (() => void) | undefined
}

export interface Body {
  readonly text: string
  /** What was read is not needed any more. */
  readonly release: () => void
}

/** A body that takes longer is given up. The API server sends its own at once. */
const longestMs = 10_000

/**
 * Reads the bodies of requests, all within one budget of memory. When the budget is used up, the body that has been on its
 * way for the longest time is given up: whoever sends slowly gives way to whoever sends at once.
 */
export class Bodies {
  readonly #budgetBytes: number
  readonly #refused: (reason: "bodies" | "body-late") => void
  /** The oldest first. */
  readonly #readings = new Set<Reading>()
  #heldBytes = 0

  constructor(budgetBytes: number, refused: (reason: "bodies" | "body-late") => void) {
    this.#budgetBytes = budgetBytes
    this.#refused = refused
  }

  /** Undefined: it was given up, or the client went away. Then the connection is closed. */
  read(request: IncomingMessage): Promise<Body | undefined> {
    return new Promise((resolve) => {
      const parts: Buffer[] = []
      const reading: Reading = { bytes: 0, drop: () => giveUp() }
      const late = setTimeout(() => {
        this.#refused("body-late")
        giveUp()
      }, longestMs)
      const release = () => {
        if (this.#readings.delete(reading)) this.#heldBytes -= reading.bytes
      }
      const giveUp = () => {
        clearTimeout(late)
        parts.length = 0
        release()
        resolve(undefined)
        request.destroy()
      }
      this.#readings.add(reading)
      request.on("data", (part: Buffer) => {
        if (!this.#readings.has(reading)) return
        parts.push(part)
        reading.bytes += part.length
        this.#heldBytes += part.length
        this.#makeRoom(reading)
      })
      request.on("end", () => {
        clearTimeout(late)
        if (!this.#readings.has(reading)) return
        reading.drop = undefined
        resolve({ text: Buffer.concat(parts).toString(), release })
      })
      request.on("error", () => undefined)
      request.on("close", () => {
        if (reading.drop !== undefined) giveUp()
      })
    })
  }

  #makeRoom(newest: Reading): void {
    while (this.#heldBytes > this.#budgetBytes) {
      const oldest = [...this.#readings].find(({ drop }) => drop !== undefined) ?? newest
      this.#refused("bodies")
      oldest.drop?.()
    }
  }
}
