import type { IncomingMessage, ServerResponse } from "node:http"
import type { Socket } from "node:net"
import { StringDecoder } from "node:string_decoder"

interface PendingBody {
  bytes: number
  /** Stops reading this request body and closes the connection. Undefined once the whole body has arrived. */
  drop: (() => void) | undefined
}

export interface RequestBody {
  readonly text: string
  /** Stops counting this body against the memory limit for all request bodies. Call it after handling the request. */
  readonly release: () => void
}

/** The time limit for receiving a request body. The API server sends request bodies without delay. */
const timeoutMs = 10_000

/** Each part of a body costs time and memory, however small it is. Ordinary clients send parts of a kilobyte or more. */
const isFragmented = (parts: number, bytes: number): boolean => parts > 100 + bytes / 256

/**
 * Frees a buffer's memory at once, unless it is a slice of a larger one. V8 lets 64 MiB of dead buffers pile up before it collects
 * them, which is a third of a small controller's memory limit.
 */
function free({ buffer, length }: Buffer): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength === length) buffer.transfer(0)
}

/** Decodes each part alone. Node would put the text of one large buffer outside the heap, where it piles up like a dead buffer. */
function decode(parts: readonly Buffer[]): string {
  const decoder = new StringDecoder()
  return [...parts.map((part) => decoder.write(part)), decoder.end()].join("")
}

const skipped = new WeakSet<IncomingMessage>()
/** Tells Node's HTTP parser to skip the body and the rest of its input. */
const SKIP_ALL = 2

/** Prepares a new connection for `skipBody`. It uses a private field, because no public API stops Node's parser. */
export function allowSkipping(socket: Socket): void {
  const { parser } = socket as { parser?: { onIncoming: (request: IncomingMessage, keepAlive: boolean) => number } }
  if (!parser) return
  const { onIncoming } = parser
  parser.onIncoming = (request, keepAlive) => {
    const result = onIncoming(request, keepAlive)
    return skipped.has(request) ? SKIP_ALL : result
  }
}

/** Stops reading a request whose body is refused, and closes its connection when the response has been sent. */
export function skipBody(request: IncomingMessage, response: ServerResponse): void {
  const { socket } = request
  response.setHeader("connection", "close")
  response.once("finish", () => socket.destroy())
  socket.pause()
  // Node's HTTP parser lets go of a socket that gets a `data` listener of its own.
  socket.removeAllListeners("data").on("data", () => undefined)
  skipped.add(request)
}

/**
 * Reads HTTP request bodies, and limits the memory that they use in total. If the limit is exceeded, the oldest incomplete body
 * is dropped, so that slow clients cannot block fast ones.
 */
export class BodyReader {
  readonly #budgetBytes: number
  readonly #onRefused: (reason: "bodies" | "body-late") => void
  /** The request bodies that are being read, oldest first. */
  readonly #pending = new Set<PendingBody>()
  #heldBytes = 0

  constructor(budgetBytes: number, onRefused: (reason: "bodies" | "body-late") => void) {
    this.#budgetBytes = budgetBytes
    this.#onRefused = onRefused
  }

  /** Reads a request body. Closes the connection and returns undefined on a timeout, a disconnect or an exceeded memory limit. */
  read(request: IncomingMessage): Promise<RequestBody | undefined> {
    return new Promise((resolve) => {
      const parts: Buffer[] = []
      const body: PendingBody = { bytes: 0, drop: () => abort() }
      const timeout = setTimeout(() => {
        this.#onRefused("body-late")
        abort()
      }, timeoutMs)

      const release = () => {
        if (this.#pending.delete(body)) this.#heldBytes -= body.bytes
      }
      const freeParts = () => parts.splice(0).forEach(free)
      const abort = () => {
        clearTimeout(timeout)
        freeParts()
        release()
        resolve(undefined)
        request.destroy()
      }

      this.#pending.add(body)
      request.on("data", (part: Buffer) => {
        if (!this.#pending.has(body)) return
        parts.push(part)
        body.bytes += part.length
        this.#heldBytes += part.length
        if (!isFragmented(parts.length, body.bytes)) return this.#enforceBudget(body)
        this.#onRefused("bodies")
        abort()
      })

      request.on("end", () => {
        clearTimeout(timeout)
        if (!this.#pending.has(body)) return
        body.drop = undefined
        resolve({ text: decode(parts), release })
        freeParts()
      })

      request.on("error", () => undefined)
      request.on("close", () => {
        if (body.drop !== undefined) abort()
      })
    })
  }

  #enforceBudget(newest: PendingBody): void {
    while (this.#heldBytes > this.#budgetBytes) {
      const oldest = [...this.#pending].find(({ drop }) => drop !== undefined) ?? newest
      this.#onRefused("bodies")
      oldest.drop?.()
    }
  }
}
