import { once } from "node:events"
import type { IncomingMessage } from "node:http"
import https from "node:https"
import { text } from "node:stream/consumers"
import { nodeAddress } from "../../support/bundled/network.ts"
import { type BenchCluster, readToken } from "./cluster.ts"
import type { Daemon } from "./daemon.ts"

/** Sends a request to a daemon's HTTPS port, and returns the body of the response. */
export async function requestDaemon(daemon: Daemon, options: https.RequestOptions, body?: string): Promise<string> {
  const request = https.request({ ...options, host: nodeAddress(daemon.node), rejectUnauthorized: false }).end(body)
  const [response] = (await once(request, "response")) as [IncomingMessage]
  if (response.statusCode !== 200)
    throw new Error(`${daemon.program.name} answered ${options.path} with ${response.statusCode}.`)
  return text(response)
}

export const scrape = ({ kubeconfig }: BenchCluster, daemon: Daemon): Promise<string> =>
  requestDaemon(daemon, { port: 9120, path: "/metrics", headers: { authorization: `Bearer ${readToken(kubeconfig)}` } })

/** Scrapes in a row, so that the idle time until a measurement ends counts for little. */
export const scrapesPerRun = 20
