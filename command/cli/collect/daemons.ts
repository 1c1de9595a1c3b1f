import http from "node:http"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { readTail } from "../../admin/connect/log-text.ts"

/** The ways to reach the debug endpoint of one controller or speaker, in order of preference. */
export interface DaemonToCollect {
  readonly name: string
  readonly transports: readonly DebugTransport[]
}

/** A way to send GET requests to a daemon's debug endpoint. */
export interface DebugTransport {
  /** A description of the transport for error messages, such as `debug socket /run/…`. */
  readonly name: string
  readonly get: (path: string) => Promise<DebugResult>
}

type DebugResult =
  | { readonly status: number; readonly body: string }
  /** The daemon was not reached. `failure` is the error message. */
  | { readonly failure: string }

const bodyLimitBytes = 32 * 1024 * 1024
const timeoutMs = 15_000

/** The HTTP paths to read from each daemon, by file name in the archive. Not every daemon serves every path. */
const debugPaths = {
  "readyz.txt": "/readyz",
  "actors.json": "/debug/actors",
  "status.json": "/debug/status",
  "history.json": "/debug/history",
  "metrics.txt": "/metrics",
} as const

export interface DaemonFiles {
  readonly files: Readonly<Record<string, string>>
  readonly failures: readonly string[]
}

/** The maximum number of status pages that are fetched from one speaker, about 5 MB in total. */
const maxStatusPages = 100

/**
 * Fetches the remaining pages of a speaker's paginated status, and adds them to `files` as `status-2.json` and so on. Returns an
 * error message if pages are missing.
 * @param shareBytes No further page is fetched once the files have this size.
 */
async function addStatusPages(
  files: Record<string, string>,
  name: string,
  transport: DebugTransport,
  shareBytes: number,
): Promise<readonly string[]> {
  let bytes = Object.values(files).reduce((sum, { length }) => sum + length, 0)
  let body = files["status.json"] ?? ""
  for (let page = 2; ; page++) {
    const next = /"continue":\s*"([^"]+)"/.exec(body)?.[1]
    if (next === undefined) return []
    const isFull = page > maxStatusPages || bytes + body.length > shareBytes
    const answer = isFull ? undefined : await transport.get(`/debug/status?continue=${encodeURIComponent(next)}`)
    if (answer === undefined || "failure" in answer || answer.status !== 200)
      return [
        `${name}: only part of the speaker's status was collected. Service ${next} and the Services after it are missing`,
      ]
    files[`status-${page}.json`] = body = answer.body
    bytes += body.length
  }
}

/**
 * Fetches all debug HTTP endpoints of a daemon for the support archive. Uses the first connection method that works.
 * @param shareBytes The daemon's share of the archive. It limits the pages of the status.
 */
export async function collectDaemon(
  { name, transports }: DaemonToCollect,
  shareBytes = Infinity,
): Promise<DaemonFiles> {
  const failures: string[] = []
  for (const transport of transports) {
    const files: Record<string, string> = {}
    const gaps: string[] = []
    let isReachable = true
    for (const [file, path] of Object.entries(debugPaths)) {
      const result = await transport.get(path)
      if ("failure" in result) {
        failures.push(`${name}: ${transport.name}: ${result.failure}`)
        isReachable = false
        break
      }

      // Keep the response of /readyz even if it is a 503, because the body says why the daemon is not ready. A 404 from /debug/
      // is expected: the controller has no status page, and the history may be disabled.
      if (result.status === 200 || path === "/readyz") files[file] = result.body
      else if (!(result.status === 404 && path.startsWith("/debug/")))
        gaps.push(`${name}: the request for ${path} through ${transport.name} returned HTTP ${result.status}`)
    }
    if (isReachable)
      return { files, failures: [...gaps, ...(await addStatusPages(files, name, transport, shareBytes))] }
  }

  return {
    files: {},
    failures: failures.length > 0 ? failures : [`${name}: no debug socket or port is known for this daemon`],
  }
}

/** Connects to a daemon's debug socket on this machine. */
export const createSocketTransport = (socketPath: string): DebugTransport => ({
  name: `debug socket ${socketPath}`,
  get: (path) => request({ socketPath, path }),
})

/** Connects directly to a daemon's health port. */
export const createTcpTransport = (host: string, port: number): DebugTransport => ({
  name: `${host}:${port}`,
  get: (path) => request({ host, port, path }),
})

/** Connects to a Pod's health port by port forwarding, which needs `get and create pods/portforward`. */
export const createForwardTransport = (
  cluster: Pick<ApiClient, "forward">,
  namespace: string,
  pod: string,
  port: number,
): DebugTransport => ({
  name: "port forwarding",
  async get(path) {
    const forwarded = await cluster.forward({ namespace, pod, port })
    if (!forwarded.ok) return { failure: forwarded.error.message }
    const stream = forwarded.value
    stream.on("error", () => undefined)
    try {
      return await request({ createConnection: () => stream, host: "localhost", path })
    } finally {
      stream.destroy()
    }
  },
})

/** Connects to a Pod's health port through the API server's proxy, which needs `get pods/proxy`. */
export const createProxyTransport = (
  cluster: Pick<ApiClient, "open">,
  namespace: string,
  pod: string,
  port: number,
): DebugTransport => ({
  name: "pods/proxy",
  async get(path) {
    const opened = await cluster.open({
      verb: "get",
      path: `/api/v1/namespaces/${namespace}/pods/http:${pod}:${port}/proxy${path}`,
      resource: "pods/proxy",
      signal: AbortSignal.timeout(timeoutMs),
    })
    if (!opened.ok) {
      const { error } = opened
      const isFromDaemon = error.kind === "refused" && (error.status === 404 || path === "/readyz")
      return isFromDaemon ? { status: error.status, body: `${error.message}\n` } : { failure: error.message }
    }
    try {
      return { status: 200, body: (await readTail(opened.value, bodyLimitBytes)).text }
    } catch {
      return { failure: "the Pod's HTTP response was cut off" }
    }
  },
})

function request(options: http.RequestOptions): Promise<DebugResult> {
  return new Promise((resolve) => {
    const fail = (error: Error) => resolve({ failure: error.message })
    const pending = http.get(
      omitUndefined({
        // Leave `agent` unset if the caller supplies a connection, such as a port-forward. An agent would open its own.
        agent: options.createConnection === undefined ? false : undefined,
        ...options,
        headers: { connection: "close" },
        signal: AbortSignal.timeout(timeoutMs),
      }),
      (response) => {
        readTail(response, bodyLimitBytes).then(
          ({ text, omittedBytes }) =>
            resolve(
              omittedBytes > 0
                ? { failure: `the response exceeds ${bodyLimitBytes} bytes` }
                : { status: response.statusCode ?? 0, body: text },
            ),
          fail,
        )
      },
    )
    pending.on("error", fail)
  })
}
