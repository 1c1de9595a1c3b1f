import { runDashboard } from "../../ui/web/run.ts"
import { UserError } from "../../../common/user-error.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { print } from "../../../common/output.ts"
import type { ClusterOptions } from "../../admin/connect/cluster.ts"
import { createStopSignal } from "../waiting.ts"

export interface DashboardOptions extends ClusterOptions {
  readonly troupeNamespace: string
  readonly lbClass?: string
  readonly port: string
}

/**
 * Runs `troupe dashboard`, which serves the web dashboard until Ctrl-C. Returns the exit code.
 * @throws {UserError} if the port is invalid or in use, or the cluster is unreachable.
 */
export async function runDashboardCommand(options: DashboardOptions): Promise<number> {
  const port = Number(options.port)
  if (!Number.isInteger(port) || port < 0 || port > 65_535)
    throw new UserError(`--port ${options.port}: expected a port from 0 to 65535`)
  const printUrl = (url: string) => print(`${url}\nOpen this URL in a browser. Press Ctrl-C to stop.`)
  await runDashboard({ ...options, port }, printUrl, createStopSignal())
  return exitCode.ok
}
