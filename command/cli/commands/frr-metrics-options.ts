import type { TroupeCommand } from "../command.ts"

/** Adds `troupe frr-metrics`. The help leaves it out, because only a sidecar runs it. */
export function addFrrMetricsCommand(program: TroupeCommand, exit: (code: number) => void): void {
  program
    .command("frr-metrics", { hidden: true })
    .description("Export FRR's metrics under MetalLB's names")
    .option("--metrics-port <port>", "HTTPS port of /metrics and /livez", "9121")
    .option("--metrics-bind-address <address>", "Address to listen on", "0.0.0.0")
    .option(
      "--metrics-cert-dir <path>",
      "Directory with tls.crt and tls.key. If empty, a self-signed certificate is used",
      "",
    )
    .option("--tls-min-version <version>", "VersionTLS12 or VersionTLS13; empty: VersionTLS13", "")
    .option("--tls-cipher-suites <names>", "Comma-separated cipher suites for TLS 1.2", "")
    .option(
      "--tls-curve-preferences <ids>",
      "Comma-separated IDs of the elliptic curves for TLS, such as 29 for X25519",
      "",
    )
    .option("--frr-directory <path>", "Directory of FRR's sockets", "/var/run/frr")
    .option(
      "--kubeconfig <path>",
      "Kubeconfig of the API server that authorizes requests for /metrics (default: the Pod's service account)",
    )
    .notes(`The API server authorizes requests for /metrics. /livez needs no authorization and reports whether all FRR daemons respond.

The speaker exports the same metrics on its own port. To avoid duplicates, scrape either the speaker or this server.`)
    .action(async (options) => exit(await (await import("./frr-metrics.ts")).runFrrMetricsCommand(options)))
}
