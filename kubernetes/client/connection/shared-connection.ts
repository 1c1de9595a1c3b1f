import http2, { type ClientHttp2Session, type ClientHttp2Stream, constants, type OutgoingHttpHeaders } from "node:http2"
import { setImmediate } from "node:timers/promises"
import type { TLSSocket } from "node:tls"
import { dialTls } from "./dial.ts"
import type { HttpResponse, HttpRequest, ClientTls } from "./exchange.ts"
import { sleep, type Time } from "./time.ts"

/** The time that the API server gets to answer an HTTP/2 PING, on top of two network round trips. */
const healthTimeoutMs = 200
const pingEveryMs = 10_000
/** After this many unanswered HTTP/2 PINGs, new requests use a new connection to the API server. */
const suspectAfterPings = 2
/** After this many unanswered pings, pending requests fail. An API server on a busy machine may need half a minute to reply. */
const lostAfterPings = 4

/** The maximum number of times that a request is sent again after the API server has refused it without processing it. */
const maxRepeats = 3

/** The HTTP/2 flow-control window. The default of 64 kB would slow down long lists. */
const streamWindowBytes = 1024 * 1024
/** The flow-control window of the whole connection. It is large, so that one unread response cannot block others. */
const connectionWindowBytes = 1024 * streamWindowBytes

/** Multiplexes all requests over one HTTP/2 connection. HTTP/1.1 would need one for each of a speaker's 17 or more watches. */
export class SharedConnection {
  /** The subject alternative names in the certificate of the server that was reached last. */
  altNames = ""
  readonly #server: URL
  readonly #tls: ClientTls
  readonly #time: Time
  /** The HTTP/2 session for new requests. The promise resolves to undefined if the server does not support HTTP/2. */
  #current: Promise<Session | undefined> | undefined
  readonly #closed = new AbortController()
  /** The HTTP/2 sessions for which a health check is running. */
  readonly #checking = new Set<Session>()
  /** The latest attempt to replace an unresponsive HTTP/2 session with a new one. New requests wait until the attempt ends. */
  #failover: Promise<void> | undefined
  /** All open HTTP/2 sessions: the current one, and older ones that still have pending requests. */
  readonly #sessions = new Set<Session>()

  constructor(server: URL, tls: ClientTls, time: Time) {
    this.#server = server
    this.#tls = tls
    this.#time = time
  }

  /** Sends a request. Returns undefined if the server does not support HTTP/2. Rejects with Node's network or TLS error. */
  async send(request: HttpRequest, headers: OutgoingHttpHeaders): Promise<HttpResponse | undefined> {
    for (let repeats = 0; ; repeats++) {
      const session = await rejectOnAbort(request.signal, this.#getUsableSession())
      try {
        return await session?.send(request, headers)
      } catch (error) {
        if (request.signal.aborted) this.check()
        const isRepeatable = wasNotProcessed(error) || (isFailoverError(error) && request.method === "GET")
        if (repeats === maxRepeats || request.signal.aborted || !isRepeatable) throw error
      }
    }
  }

  /**
   * Checks the connection with a PING. If the reply is late, opens a second connection and switches to it after the TLS
   * handshake. Any data on the old connection cancels the switch, because the server is then merely slow.
   */
  check(): void {
    for (const session of this.#sessions) {
      if (this.#checking.has(session)) continue
      this.#checking.add(session)
      void this.#check(session).finally(() => this.#checking.delete(session))
    }
  }

  async #check(session: Session): Promise<void> {
    const { bytesRead } = session.socket
    const acknowledged = session.probe()
    // A long response can delay the PING acknowledgement, so treat any received data as a sign that the server is alive.
    const isAlive = () => acknowledged.aborted || session.socket.bytesRead !== bytesRead
    await sleep(this.#time, healthTimeoutMs + 2 * session.roundTripMs, acknowledged)
    // Let pending I/O run first. If this process was paused, the PING acknowledgement may have arrived but not been read yet.
    await setImmediate()
    if (isAlive()) return
    this.#failover = dialTls(this.#server, this.#tls, this.#time, acknowledged).then(
      (socket) => {
        if (isAlive()) return void socket.destroy()
        session.http.destroy(createFailoverError())
        this.retire()
        this.#current = Promise.resolve(this.#open(socket))
      },
      // Reconnecting to the API server failed. Keep the old connection, which may recover. The next health check tries again.
      () => undefined,
    )
    await this.#failover
  }

  /** Closes the connection after the pending requests have completed. */
  retire(): void {
    for (const session of this.#sessions) session.http.close()
  }

  /** Closes the connection. Pending requests fail. */
  close(): void {
    this.#closed.abort(createResetError())
    for (const session of this.#sessions) session.http.destroy()
  }

  async #getUsableSession(): Promise<Session | undefined> {
    await this.#failover
    const current = (this.#current ??= this.#connect())
    try {
      const session = await current
      if (session === undefined || session.isAcceptingRequests) return session
      // Close the old session gracefully. Its pending requests still complete.
      session.http.close()
    } catch (error) {
      this.#forget(current)
      throw error
    }
    this.#forget(current)
    return this.#getUsableSession()
  }

  /** Stops using `connection` for new requests. Does nothing if it is not the current connection. */
  #forget(connection: Promise<unknown>): void {
    if (this.#current === connection) this.#current = undefined
  }

  async #connect(): Promise<Session | undefined> {
    return this.#open(await dialTls(this.#server, this.#tls, this.#time, this.#closed.signal))
  }

  #open(socket: TLSSocket): Session | undefined {
    this.altNames = socket.getPeerCertificate().subjectaltname ?? ""
    if (socket.alpnProtocol !== "h2") return void socket.destroy()
    const session = new Session(this.#server.origin, socket, this.#time)
    this.#sessions.add(session)
    session.http.once("close", () => this.#sessions.delete(session))
    return session
  }
}

/** One HTTP/2 session. While requests are pending, it pings the server and keeps the process alive. */
class Session {
  readonly http: ClientHttp2Session
  readonly socket: TLSSocket
  /** The round-trip time that the last health check measured. */
  roundTripMs = 0
  readonly #time: Time
  readonly #requests = new Set<ClientHttp2Stream>()
  #unansweredPings = 0
  /** True after the server's GOAWAY. The end of the session is then no failure, and its watches move to the next one. */
  #isDismissed = false
  #pendingProbe: AbortSignal | undefined
  #stopPings = () => {}

  constructor(origin: string, socket: TLSSocket, time: Time) {
    // Fail the open requests before Node's own `close` listener runs. That listener would treat a truncated response as complete.
    socket.once("close", () => {
      for (const stream of this.#requests)
        if (!stream.closed) stream.destroy(this.#isDismissed ? createFailoverError() : createResetError())
    })
    const settings = { enablePush: false, initialWindowSize: streamWindowBytes }
    const session = http2.connect(origin, { createConnection: () => socket, settings })
    this.socket = socket
    this.http = session
    this.#time = time
    session.once("connect", () => session.setLocalWindowSize(connectionWindowBytes))
    session.once("goaway", (code) => (this.#isDismissed = code === constants.NGHTTP2_NO_ERROR))
    // Ignore session errors here, because each pending request receives the same error.
    session.on("error", () => undefined)
  }

  /** False if the server has sent an HTTP/2 GOAWAY frame or has stopped answering pings. */
  get isAcceptingRequests(): boolean {
    if (this.http.closed || this.http.destroyed) return false
    return this.#unansweredPings < suspectAfterPings
  }

  /**
   * Sends an HTTP/2 PING, unless one is already pending. Returns an AbortSignal that fires when the server acknowledges the PING
   * or the session closes.
   */
  probe(): AbortSignal {
    if (this.http.destroyed) return AbortSignal.abort()
    if (this.#pendingProbe?.aborted === false) return this.#pendingProbe
    const acknowledged = new AbortController()
    this.http.ping((error, durationMs) => {
      if (error === null) this.roundTripMs = durationMs
      acknowledged.abort(error)
    })
    this.#pendingProbe = acknowledged.signal
    return acknowledged.signal
  }

  send({ url, method, body, signal }: HttpRequest, headers: OutgoingHttpHeaders): Promise<HttpResponse> {
    const { pathname, search } = new URL(url)
    const target = { ":method": method, ":path": pathname + search }
    const stream = this.http.request({ ...target, ...headers }, { signal, endStream: body === undefined })
    this.#requests.add(stream)
    if (this.#requests.size === 1) this.#onActive()
    stream.once("close", () => {
      this.#requests.delete(stream)
      if (this.#requests.size === 0) this.#onIdle()
    })
    if (body !== undefined) stream.end(body)
    return waitForHeaders(stream)
  }

  #onActive(): void {
    this.http.ref()
    this.#stopPings = this.#time.after(pingEveryMs, () => this.#ping())
  }

  #onIdle(): void {
    this.#stopPings()
    this.#unansweredPings = 0
    if (!this.http.destroyed) this.http.unref()
  }

  /** Sends a keepalive PING, which distinguishes a dead server from an idle one. */
  #ping(): void {
    if (this.http.destroyed) return
    // Node sends no PING after a GOAWAY, so such a session ends here too.
    if (this.#unansweredPings >= lostAfterPings)
      return this.http.destroy(this.#isDismissed ? createFailoverError() : createTimeoutError())
    this.#unansweredPings++
    this.http.ping((error) => {
      if (error === null) this.#unansweredPings = 0
    })
    this.#stopPings = this.#time.after(pingEveryMs, () => this.#ping())
  }
}

/**
 * Returns true if the server did not process the request, so that it is safe to send again. This is the case after an HTTP/2
 * GOAWAY or REFUSED_STREAM (RFC 9113 §8.7).
 */
function wasNotProcessed(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException
  return code === notProcessed || code === "ERR_HTTP2_GOAWAY_SESSION" || code === "ERR_HTTP2_INVALID_SESSION"
}

/** Returns true if a request failed because its connection to the API server was replaced, after silence or a GOAWAY. */
export const isFailoverError = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === "FAILOVER"

const createFailoverError = (): Error =>
  Object.assign(new Error("the connection to the API server was replaced"), { code: "FAILOVER" })
const notProcessed = "REFUSED_STREAM"
const createRefusedError = (): Error =>
  Object.assign(new Error("the API server refused the HTTP/2 stream without processing the request"), {
    code: notProcessed,
  })
const createTimeoutError = (): Error => Object.assign(new Error("no answer"), { code: "ETIMEDOUT" })
const createResetError = (): Error => Object.assign(new Error("the connection ended"), { code: "ECONNRESET" })

function waitForHeaders(stream: ClientHttp2Stream): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    const onClose = () => fail(createResetError())
    stream.once("response", (headers) => {
      // An Error costs a stack trace, even if the promise has settled.
      stream.off("close", onClose)
      resolve({ status: headers[":status"] ?? 0, headers, body: stream })
    })
    // Keep the error listener after the response arrives. Otherwise an error on a response that nobody reads would be unhandled.
    const fail = (error: Error) =>
      reject(stream.rstCode === constants.NGHTTP2_REFUSED_STREAM ? createRefusedError() : error)
    stream.on("error", fail)
    stream.once("close", onClose)
  })
}

function rejectOnAbort<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason as Error)
    if (signal.aborted) abort()
    signal.addEventListener("abort", abort, { once: true })
    work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort))
  })
}
