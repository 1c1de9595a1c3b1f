import type { Log } from "../../common/log.ts"
import { err, type Result } from "../../common/result.ts"
import { formatListenError } from "./http-server.ts"
import type { MetricsExporter } from "../metrics/exporter.ts"
import type { HttpServer } from "./serve.ts"

const retryMs = 10_000

/** Opens a daemon's HTTP ports in the background. A port that cannot be opened is logged, shown in metrics and retried. */
export class HttpPorts {
  readonly #log: Log
  readonly #ports = new Map<string, HttpPort>()

  constructor(log: Log) {
    this.#log = log
  }

  /** Starts listening on an HTTP port in the background, and retries after failures. Calls `onOpened` after each success. */
  keepOpen(
    name: string,
    open: () => Promise<Result<HttpServer, string>>,
    onOpened?: (server: HttpServer) => void,
  ): HttpPort {
    const port = new HttpPort(name, { open, onOpened }, this.#log)
    this.#ports.set(name, port)
    return port
  }

  exportMetrics(exporter: MetricsExporter): void {
    const ports = [...this.#ports]
    exporter.gauge(
      "troupe_port_open",
      "1 if the daemon listens on this HTTP port, 0 if it could not open the port yet",
      ["port"],
      ports.map(([name, port]) => [[name], Number(port.server() !== undefined)]),
    )
    exporter.counter(
      "troupe_port_refused_total",
      "HTTP connections and requests that the daemon refused. The label reason is one of: connections (the port has too many connections), connections-of-source (one client IP address has too many connections), headers (the request line or headers are not acceptable), bodies (request bodies use too much memory, or one arrives in tiny parts), body-late (the request body did not arrive in time), pipelining (the client used HTTP pipelining), requests (too many responses are unread)",
      ["port", "reason"],
      ports.flatMap(([name, port]) =>
        [...(port.server()?.refused() ?? [])].map(([reason, count]) => [[name, reason], count] as const),
      ),
    )
  }

  async close(): Promise<void> {
    await Promise.all([...this.#ports.values()].map((port) => port.close()))
  }
}

interface Opening {
  readonly open: () => Promise<Result<HttpServer, string>>
  readonly onOpened: ((server: HttpServer) => void) | undefined
}

/** An HTTP port of a daemon. If the port cannot be opened, opening is retried until it succeeds. */
export class HttpPort {
  readonly #name: string
  readonly #opening: Opening
  readonly #log: Log
  #server: HttpServer | undefined
  #retry: NodeJS.Timeout | undefined
  #lastLoggedError = ""
  #isClosed = false

  constructor(name: string, opening: Opening, log: Log) {
    this.#name = name
    this.#opening = opening
    this.#log = log
    void this.#open()
  }

  /** Returns the server, or undefined while the port is not open. */
  server(): HttpServer | undefined {
    return this.#server
  }

  async close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#retry)
    await this.#server?.close()
  }

  async #open(): Promise<void> {
    const opened = await this.#opening.open().catch((error: unknown) => err(formatListenError(error)))
    // `close` may have been called while the port was opening.
    if (this.#isClosed) return opened.ok ? opened.value.close() : undefined
    if (opened.ok) {
      this.#server = opened.value
      this.#opening.onOpened?.(opened.value)
      return
    }
    if (opened.error !== this.#lastLoggedError)
      this.#log.error(`cannot open the ${this.#name} port: ${opened.error}; retrying`, {
        op: "ports",
        port: this.#name,
      })
    this.#lastLoggedError = opened.error
    this.#retry = setTimeout(() => void this.#open(), retryMs)
  }
}
