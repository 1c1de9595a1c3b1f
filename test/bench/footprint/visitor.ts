// `visitor.ts READINESS_SECONDS TOKEN`: probes the daemon of this network namespace as kubelet does, and scrapes it as
// Prometheus does. Prints a line for each failure.
import http from "node:http"
import https from "node:https"

const [readinessSeconds, token] = process.argv.slice(2)

function visit(everySeconds: number, url: string, options: https.RequestOptions): void {
  setInterval(() => {
    const request = (url.startsWith("https") ? https : http).get(url, options, (response) => {
      if (response.resume().statusCode !== 200) console.log(`${url}: ${response.statusCode}`)
    })
    request.on("error", (error) => console.log(`${url}: ${error.message}`))
  }, everySeconds * 1000)
}

visit(Number(readinessSeconds), "http://127.0.0.1:17472/readyz", { agent: false })
visit(10, "http://127.0.0.1:17472/healthz", { agent: false })
visit(30, "https://127.0.0.1:9120/metrics", {
  agent: new https.Agent({ keepAlive: true, rejectUnauthorized: false }),
  headers: { authorization: `Bearer ${token}`, "accept-encoding": "gzip" },
})
