import { setTimeout } from "node:timers/promises"
import type { Log } from "../common/log.ts"
import type { ControllerFlags } from "./flags/daemon.ts"
import type { KeyPair } from "../kubernetes/certificates/certificates.ts"
import { rotateCertificates } from "../kubernetes/certificates/rotation.ts"
import type { ApiClient } from "../kubernetes/client/connection/api-client.ts"
import { createWebhookHandler } from "../kubernetes/webhooks/handler.ts"
import { reviewLimits } from "../kubernetes/webhooks/review-queue.ts"
import { UserError } from "../common/user-error.ts"
import type { DaemonContext } from "./context.ts"
import { watchCertificateFiles } from "./http/certificate-files.ts"
import type { MetricsExporter } from "./metrics/exporter.ts"
import type { HttpPort } from "./http/ports.ts"
import { type RequestHead, serveHttp } from "./http/serve.ts"
import { type InstrumentedWebhooks, instrumentWebhooks } from "./metrics/webhook.ts"
import { type WorkQueueMetrics, toWorkQueueMetrics } from "./metrics/work.ts"
import { exportWebhookMetrics } from "./metrics/components.ts"

export type WebhookMode = "enabled" | "disabled" | "onlywebhook"

/**
 * Parses `--webhook-mode`.
 * @throws {UserError} if it is invalid.
 */
export function readWebhookMode(flags: ControllerFlags): WebhookMode {
  const mode = flags.text("webhook-mode")
  if (mode !== "enabled" && mode !== "disabled" && mode !== "onlywebhook") {
    throw new UserError(`invalid webhookmode value ${JSON.stringify(mode)}: must be enabled, disabled or onlywebhook`)
  }
  return mode
}

export interface WebhookServer {
  readonly isListening: () => boolean
  readonly exportMetrics: (exporter: MetricsExporter) => void
  /** Returns the work queue metrics of the task that renews the webhook's TLS certificate. */
  readonly listWorkQueues: () => readonly WorkQueueMetrics[]
  /** In a Pod, keeps serving until the webhook's Service has stopped sending requests here. Call it after SIGTERM. */
  readonly drain: () => Promise<void>
  readonly stop: () => Promise<void>
}

/**
 * How long the webhooks keep serving after SIGTERM. Kubernetes sends SIGTERM before kube-proxy has removed the Pod from
 * its Service. A request that fails in between would abort, for example, the Helm rollback that is stopping this Pod.
 */
const drainMs = 3_000
/** How much longer reviews in progress may take. */
const finishMs = 5_000

/**
 * Starts the webhook server, which listens once a TLS certificate exists. Failures are logged and retried, and never block the
 * allocation of IP addresses. Returns undefined if `mode` is `disabled`.
 */
export function startWebhooks(
  mode: WebhookMode,
  cluster: ApiClient,
  context: Pick<DaemonContext<ControllerFlags>, "flags" | "namespace" | "tls" | "ports" | "log">,
): WebhookServer | undefined {
  const { flags, namespace, log } = context
  if (mode === "disabled") {
    log.info(
      "webhooks are disabled. The API server checks each object only against its schema and CEL rules. " +
        "The API server can therefore accept an invalid configuration, such as overlapping IPAddressPools. Such errors appear in this log and in the ConfigurationState objects. " +
        "Without the conversion webhook, BGPPeers cannot be read or written as metallb.io/v1beta1",
      { op: "startup" },
    )
    return undefined
  }

  const bgpType = process.env["METALLB_BGP_TYPE"]
  const bgpMode = bgpType === "frr" || bgpType === "frr-k8s" ? bgpType : "native"
  const handlers = createWebhookHandler({ cluster, namespace, mode: bgpMode, log })
  const toWebhookHead = ({ method, path, header }: RequestHead) => ({
    method,
    path,
    contentType: header("content-type"),
  })
  const instrumented = instrumentWebhooks(
    (request) => handlers.handle({ ...toWebhookHead(request), body: request.body, source: request.source }),
    (head) => handlers.refuseByHead(toWebhookHead(head)),
  )

  const { use, isListening } = createWebhookPort(context, instrumented)
  const rotation = flags.boolean("disable-cert-rotation")
    ? undefined
    : startRotation(cluster, flags, namespace, use, log)
  const certificates = rotation ?? watchCertificateFiles(flags.text("cert-dir"), undefined, use, log)

  return {
    isListening,
    exportMetrics(exporter) {
      instrumented.exportMetrics(exporter)
      exportWebhookMetrics(
        exporter,
        handlers.counts().map(({ path, outcome, count }) => [[path, outcome], count]),
      )
    },
    listWorkQueues: () => (rotation ? [toWorkQueueMetrics("cert-rotator", rotation.counts())] : []),
    async drain() {
      if (process.env["KUBERNETES_SERVICE_HOST"] === undefined) return
      await setTimeout(drainMs)
      // The last review may still wait for its process to start.
      for (let waitedMs = 0; handlers.isBusy() && waitedMs < finishMs; waitedMs += 100) await setTimeout(100)
    },
    stop() {
      handlers.stop()
      return certificates.stop()
    },
  }
}

function startRotation(
  cluster: ApiClient,
  flags: ControllerFlags,
  namespace: string,
  use: (pair: KeyPair) => void,
  log: Log,
) {
  log.info("setting up cert rotation", { op: "startup", action: "setting up cert rotation" })
  return rotateCertificates({
    cluster,
    namespace,
    secretName: flags.text("webhook-secret"),
    dnsName: `${flags.text("cert-service-name")}.${namespace}.svc`,
    serve: use,
    log,
  })
}

/** `use` sets the webhook server's certificate. Its first call opens the port. */
function createWebhookPort(
  { flags, tls: settings, ports, log }: Pick<DaemonContext<ControllerFlags>, "flags" | "tls" | "ports" | "log">,
  { handler, refuse }: InstrumentedWebhooks,
) {
  const bodies = { limitBytes: reviewLimits.bodyBytes, budgetBytes: 2 * reviewLimits.bodyBytes, refuse }
  // An API server opens a connection for each review in progress, so one address may need them all.
  // A flood can fill the queue, and keep those connections busy. The rest are for the API server.
  const total = reviewLimits.jobs + 190
  const connections = { total, perSource: total }
  const at = { host: "0.0.0.0", port: flags.number("webhook-port"), connections, bodies }
  let newest: KeyPair
  let port: HttpPort | undefined
  const open = () => serveHttp({ ...at, tls: { settings, pair: newest } }, [handler])
  const use = (pair: KeyPair): void => {
    newest = pair
    port?.server()?.use(pair)
    port ??= ports.keepOpen("webhook", open, (server) => {
      // The TLS certificate may have changed while the webhook server was starting to listen.
      server.use(newest)
      log.info("webhooks enabled", { op: "startup", action: "webhooks enabled", port: server.port })
    })
  }
  return { use, isListening: () => port?.server() !== undefined }
}
