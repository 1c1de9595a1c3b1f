import { once } from "node:events"
import { UserError } from "../../../common/user-error.ts"
import { withCluster } from "../../admin/connect/cluster.ts"
import { serviceCollection } from "../../../kubernetes/client/connection/collections.ts"
import { startDashboardContent, type DashboardContentOptions } from "./content.ts"
import { serveDashboard } from "./server.ts"

export interface DashboardRunOptions extends DashboardContentOptions {
  /** The port to listen on. 0 selects a free port. */
  readonly port: number
}

/**
 * Serves the web dashboard until the signal `stopped` is aborted. Calls `onListening` with the dashboard's URL.
 * @throws {UserError} if Services cannot be listed or the port is in use.
 */
export function runDashboard(
  { port, ...options }: DashboardRunOptions,
  onListening: (address: string) => void,
  stopped: AbortSignal,
): Promise<void> {
  return withCluster(options, async (cluster) => {
    // Fail early if the cluster is unreachable. After a later outage, the page shows the last known state.
    const listed = await cluster.request({
      verb: "list",
      resource: "services",
      path: serviceCollection.path,
      query: { limit: 1 },
    })
    if (!listed.ok) throw new UserError(`cannot list services: ${listed.error.message}`)
    const content = await startDashboardContent(cluster, options)
    try {
      const dashboard = await serveDashboard(content, port)
      onListening(dashboard.address)
      if (!stopped.aborted) await once(stopped, "abort")
      await dashboard.close()
    } finally {
      await content.stop()
    }
  })
}
