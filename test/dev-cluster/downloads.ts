// The child process of `startDownloads` in ingress.ts. Its arguments are the addresses.
import http from "node:http"
import { finished } from "node:stream/promises"
import { setTimeout } from "node:timers/promises"

/** The downloads from one address that have begun. One that is silent for 15 s counts as cut. */
export interface DownloadCounts {
  whole: number
  cut: number
}

const everyMs = 2_000
const stopped = new AbortController()

const download = (host: string, counts: DownloadCounts) =>
  new Promise<unknown>((resolve) => {
    const request = http.get({ host, path: "/download", agent: false, timeout: 15_000 }, (response) => {
      request.off("error", resolve).on("error", () => undefined)
      const [onWhole, onCut] = [() => counts.whole++, () => counts.cut++]
      resolve(finished(response.resume()).then(response.statusCode === 200 ? onWhole : onCut, onCut))
    })
    request.on("timeout", () => request.destroy()).on("error", resolve)
  })

async function keepDownloading(host: string): Promise<DownloadCounts> {
  const counts = { whole: 0, cut: 0 }
  const downloads: Promise<unknown>[] = []
  for (; !stopped.signal.aborted; await setTimeout(everyMs)) downloads.push(download(host, counts))
  await Promise.all(downloads)
  return counts
}

process.on("message", () => stopped.abort()).on("disconnect", () => process.exit())
const all = Promise.all(process.argv.slice(2).map(keepDownloading))
await setTimeout(4 * everyMs)
process.send?.("five are open")
process.send?.(await all)
