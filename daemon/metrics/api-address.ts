import type { ApiAddressStatus } from "../../actors/api-address/messages.ts"
import type { MetricsExporter } from "./exporter.ts"

export function exportApiAddressMetrics(exporter: MetricsExporter, status: ApiAddressStatus | undefined): void {
  if (status === undefined || status.server === "absent") return
  exporter.gauge(
    "troupe_api_server_ready",
    "1 if this node's API server is ready and can take the API server's address. A node without a server has no series",
    ["ip"],
    [[[status.ip], Number(status.offer === "ready")]],
  )
}
