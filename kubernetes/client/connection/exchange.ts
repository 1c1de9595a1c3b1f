import type { IncomingHttpHeaders } from "node:http"
import type { Readable } from "node:stream"

/** The options of `tls.connect` that a kubeconfig can set. */
export interface ClientTls {
  readonly ca?: string | Buffer
  readonly cert?: string | Buffer
  readonly key?: string | Buffer
  readonly rejectUnauthorized?: boolean
  readonly servername?: string
}

export interface HttpRequest {
  readonly url: string
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | undefined
  /** Aborts the request and the response stream. */
  readonly signal: AbortSignal
}

/** An HTTP/1.1 or HTTP/2 response. */
export interface HttpResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Readable
}
