import type { IncomingMessage, ServerResponse } from "node:http"
import type { Socket } from "node:net"

/**
 * The maximum number of unfinished requests on one connection. One would be too few, because Node can deliver the next
 * request just before it reports the previous response as finished.
 */
const maxPerConnection = 2
const maxUnsentBytes = 16 * 1024 * 1024

export type RequestQueueRejection = "pipelining" | "requests"

interface OpenRequest {
  unsentBytes: number
  readonly handle: () => void
}

/** Queues the HTTP requests of one port, to limit the memory and CPU time that they use. */
export class RequestQueue {
  readonly #onRefused: (reason: RequestQueueRejection) => void
  /** The open requests, oldest first. */
  readonly #open = new Map<ServerResponse, OpenRequest>()
  readonly #waiting = new Set<OpenRequest>()
  readonly #byConnection = new WeakMap<Socket, Set<ServerResponse>>()
  #unsentBytes = 0
  #isScheduled = false

  constructor(onRefused: (reason: RequestQueueRejection) => void) {
    this.#onRefused = onRefused
  }

  /**
   * Queues a request, and calls `handle` when its turn comes unless it was dropped. One request is handled per event loop
   * iteration, so that a flood of requests does not delay Kubernetes watches. An urgent request is handled at once.
   */
  add(request: IncomingMessage, response: ServerResponse, handle: () => void, { isUrgent = false } = {}): void {
    if (!this.#admit(request.socket, response)) return
    const open = { unsentBytes: 0, handle }
    this.#open.set(response, open)
    response.once("close", () => this.#remove(response))
    if (isUrgent) return handle()
    this.#waiting.add(open)
    this.#schedule()
  }

  /**
   * Tracks the memory that a response body uses until it is sent. If unsent responses use too much memory in total, the oldest
   * ones are aborted.
   */
  reserve(response: ServerResponse, bytes: number): void {
    const open = this.#open.get(response)
    if (open === undefined) return
    // Abort the oldest unsent responses until their memory use is within the limit.
    for (const [other, { unsentBytes }] of this.#open) {
      if (this.#unsentBytes <= maxUnsentBytes) break
      if (unsentBytes > 0 && unsentBytes < this.#unsentBytes) this.#drop(other)
    }
    open.unsentBytes = bytes
    // Add this response's size to the total size of unsent responses.
    // Do so only after the total has been checked against the memory limit.
    // That way, a single response that is larger than the limit can still be sent.
    this.#unsentBytes += bytes
  }

  /** Closes a connection if the client pipelines requests. Prometheus, kubelet and the API server never do. */
  #admit(socket: Socket, response: ServerResponse): boolean {
    const responses = this.#byConnection.get(socket) ?? this.#track(socket)
    if (responses.size < maxPerConnection && !socket.destroyed) {
      responses.add(response)
      response.once("close", () => responses.delete(response))
      return true
    }
    this.#onRefused("pipelining")
    // Node.js may have buffered thousands of pipelined requests on this socket. Stop the HTTP parser through a private field,
    // because no public API does that.
    const { parser } = socket as { parser?: { onIncoming: () => number } | null }
    if (parser) parser.onIncoming = () => -1
    socket.destroy()
    for (const queued of responses) this.#remove(queued)
    return false
  }

  #track(socket: Socket): Set<ServerResponse> {
    const responses = new Set<ServerResponse>()
    this.#byConnection.set(socket, responses)
    // Node.js emits no `close` event for a response that is queued behind another, so clean up when the socket closes.
    socket.once("close", () => {
      for (const response of responses) this.#remove(response)
    })
    return responses
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return
    this.#isScheduled = true
    setImmediate(() => {
      this.#isScheduled = false
      const [next] = this.#waiting
      if (next === undefined) return
      this.#waiting.delete(next)
      this.#schedule()
      next.handle()
    })
  }

  #drop(response: ServerResponse): void {
    this.#onRefused("requests")
    this.#remove(response)
    response.destroy()
  }

  #remove(response: ServerResponse): void {
    const open = this.#open.get(response)
    if (open === undefined) return
    this.#open.delete(response)
    this.#waiting.delete(open)
    this.#unsentBytes -= open.unsentBytes
  }
}
