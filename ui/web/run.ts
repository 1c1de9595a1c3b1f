import { once } from "node:events"
import { UserError } from "../../common/user-error.ts"
import { withCluster } from "../../admin/connect/cluster.ts"
import { services } from "../../kubernetes/client/collections.ts"
import { contentOf, type ContentOptions } from "./content.ts"
import { serveDashboard } from "./server.ts"

export interface RunOptions extends ContentOptions {
  /** 0: any that is free. */
  readonly port: number
}

/** Serves the page of a cluster until the signal. `opened` hears its address. */
export function runDashboard(
  { port, ...options }: RunOptions,
  opened: (address: string) => void,
  stopped: AbortSignal,
): Promise<void> {
  return withCluster(options, async (cluster) => {
    // What is known is shown even if the cluster is away later on. At the beginning nothing is known.
    const asked = await cluster.request({
      verb: "list",
      resource: "services",
      path: services.path,
      query: { limit: 1 },
    })
    if (!asked.ok) throw new UserError(`cannot list services: ${asked.error.message}`)
    const content = await contentOf(cluster, options)
    try {
      const dashboard = await serveDashboard(content, port)
      opened(dashboard.address)
      if (!stopped.aborted) await once(stopped, "abort")
      await dashboard.close()
    } finally {
      await content.stop()
    }
  })
}
