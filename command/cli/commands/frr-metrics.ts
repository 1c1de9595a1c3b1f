import { createAccessCheck } from "../../../kubernetes/client/connection/access.ts"
import { loadApiClient } from "../../../kubernetes/client/connection/load.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { UserError } from "../../../common/user-error.ts"
import { scrape } from "../../../daemon/metrics/prometheus-text.ts"
import { createMetricsHandler, startMetricsServer } from "../../../daemon/http/metrics-port.ts"
import { HttpPorts } from "../../../daemon/http/ports.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { parseTlsSettings } from "../../../daemon/flags/tls.ts"
import { type FrrQuery, createFrrLivenessHandler, exportFrrMetrics } from "../../../daemon/frr/metrics.ts"
import { queryFrr } from "../../../daemon/frr/vty.ts"
import { createJsonLogger } from "../../../daemon/logging.ts"

interface FrrMetricsOptions {
  readonly metricsPort: string
  readonly metricsBindAddress: string
  readonly metricsCertDir: string
  readonly tlsMinVersion: string
  readonly tlsCipherSuites: string
  readonly tlsCurvePreferences: string
  readonly frrDirectory: string
  readonly kubeconfig?: string
}

/**
 * Serves FRR's metrics until SIGTERM or SIGINT, and returns the exit code.
 * @throws {UserError} if a flag or the kubeconfig is invalid.
 */
export async function runFrrMetricsCommand(options: FrrMetricsOptions): Promise<number> {
  const port = Number(options.metricsPort)
  if (!(Number.isInteger(port) && port >= 0 && port < 65_536))
    throw new UserError(`--metrics-port ${options.metricsPort}: expected a port from 0 to 65535`)
  const settings = parseTlsSettings(options.tlsCipherSuites, options.tlsCurvePreferences, options.tlsMinVersion)
  if (!settings.ok) throw new UserError(`failed to parse TLS configuration: ${settings.error}`)

  const cluster = await loadApiClient(omitUndefined({ kubeconfig: options.kubeconfig }))
  if (!cluster.ok) throw new UserError(`failed to create k8s client: ${cluster.error}`)

  const log = createJsonLogger("info")
  const query: FrrQuery = (daemon, command) => queryFrr(options.frrDirectory, daemon, command)
  const ports = new HttpPorts(log)
  const open = () =>
    startMetricsServer({
      host: options.metricsBindAddress,
      port,
      certDirectory: options.metricsCertDir,
      settings: settings.value,
      access: createAccessCheck({ cluster: cluster.value, nonResourceURL: "/metrics" }),
      metrics: createMetricsHandler(() => scrape((to) => exportFrrMetrics(to, query, log))),
      others: [createFrrLivenessHandler(query)],
      log,
    })
  ports.keepOpen("metrics", open, ({ port }) => log.info("the metrics port is open", { port }))

  await new Promise<void>((resolve) => {
    for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, () => resolve())
  })
  await ports.close()
  await cluster.value.close()
  return exitCode.ok
}
