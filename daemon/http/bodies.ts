import type { IncomingMessage } from "node:http"

interface PendingBody {
  bytes: number
  /** Aborts the read of this body. Undefined once the body is complete. */
  drop: (() => void) | undefined
}

export interface RequestBody {
  readonly text: string
  /** Returns the body's size to the memory budget. */
  readonly release: () => void
}

/** The time limit for receiving a request body. The API server sends its bodies at once. */
const timeoutMs = 10_000

/**
 * Reads request bodies within one memory budget. Over budget, the oldest incomplete body is dropped, so slow clients
 * cannot block fast ones.
 */
export class BodyReader {
  readonly #budgetBytes: number
  readonly #refused: (reason: "bodies" | "body-late") => void
  /** The request bodies that are being read, oldest first. */
  readonly #readings = new Set<PendingBody>()
  #heldBytes = 0

  constructor(budgetBytes: number, refused: (reason: "bodies" | "body-late") => void) {
    this.#budgetBytes = budgetBytes
    this.#refused = refused
  }

  /** Returns undefined, and closes the connection, if the body was dropped or the client disconnected. */
  read(request: IncomingMessage): Promise<RequestBody | undefined> {
    return new Promise((resolve) => {
      const parts: Buffer[] = []
      const reading: PendingBody = { bytes: 0, drop: () => abort() }
      const late = setTimeout(() => {
        this.#refused("body-late")
        abort()
      }, timeoutMs)
      const release = () => {
        if (this.#readings.delete(reading)) this.#heldBytes -= reading.bytes
      }
      const abort = () => {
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
        this.#enforceBudget(reading)
      })
      request.on("end", () => {
        clearTimeout(late)
        if (!this.#readings.has(reading)) return
        reading.drop = undefined
        resolve({ text: Buffer.concat(parts).toString(), release })
      })
      request.on("error", () => undefined)
      request.on("close", () => {
        if (reading.drop !== undefined) abort()
      })
    })
  }

  #enforceBudget(newest: PendingBody): void {
    while (this.#heldBytes > this.#budgetBytes) {
      const oldest = [...this.#readings].find(({ drop }) => drop !== undefined) ?? newest
      this.#refused("bodies")
      oldest.drop?.()
    }
  }
}
