import type { KeyPair } from "../kubernetes/certificates/certificates.ts"
import { rotateCertificates } from "../kubernetes/certificates/rotation.ts"
import type { Cluster } from "../kubernetes/client/cluster.ts"
import { webhooks } from "../kubernetes/webhooks/handler.ts"
import type { Log } from "../supervision/actor.ts"
import { UserError } from "../common/user-error.ts"
import type { FlagValues } from "./flags/parse.ts"
import type { Begun } from "./begin.ts"
import { followCertificateFiles } from "./http/certificate-files.ts"
import type { Exporter } from "./metrics/exporter.ts"
import type { Port } from "./http/ports.ts"
import { type Head, serve } from "./http/serve.ts"
import { type MeasuredWebhooks, measuredWebhooks } from "./metrics/webhook.ts"
import { type Work, workOf } from "./metrics/work.ts"

export type WebhookMode = "enabled" | "disabled" | "onlywebhook"

export function webhookMode(flags: FlagValues): WebhookMode {
  const mode = flags.text("webhook-mode")
  if (mode !== "enabled" && mode !== "disabled" && mode !== "onlywebhook") {
    throw new UserError(`invalid webhookmode value ${JSON.stringify(mode)}: must be enabled, disabled or onlywebhook`)
  }
  return mode
}

export interface WebhookServer {
  readonly metrics: (to: Exporter) => void
  /** Keeping the certificates. */
  readonly work: () => readonly Work[]
  readonly stop: () => Promise<void>
}

// The API server sends an object with its old version; a list of BGPPeers to convert may be larger.
const bodyLimitBytes = 16 * 1024 * 1024
const bodyBudgetBytes = 2 * bodyLimitBytes

/**
 * Answers the API server's webhook calls as soon as there is a certificate for it. What fails here is said and tried
 * again, and never in the way of assigning addresses. Undefined in the mode `disabled`.
 */
export function startWebhooks(
  mode: WebhookMode,
  cluster: Cluster,
  begun: Pick<Begun, "flags" | "namespace" | "tls" | "ports" | "log">,
): WebhookServer | undefined {
  const { flags, namespace, log } = begun
  if (mode === "disabled") {
    log.info(
      "webhooks are disabled: the API server checks each object by its schema and CEL rules alone; what makes a " +
        "configuration invalid as a whole is accepted there, and named here and in ConfigurationState. BGPPeers cannot " +
        "be read or written as v1beta1",
      { op: "startup" },
    )
    return undefined
  }
  const bgpType = process.env["METALLB_BGP_TYPE"]
  const bgpMode = bgpType === "frr" || bgpType === "frr-k8s" ? bgpType : "native"
  const answering = webhooks({ cluster, namespace, mode: bgpMode, log })
  const headOf = ({ method, path, header }: Head) => ({ method, path, contentType: header("content-type") })
  const measured = measuredWebhooks(
    (asked) => answering.answer({ ...headOf(asked), body: asked.body }),
    (head) => answering.refuseByHead(headOf(head)),
  )
  const use = webhookPort(begun, measured)
  const rotation = flags.boolean("disable-cert-rotation") ? undefined : rotated(cluster, flags, namespace, use, log)
  const certificates = rotation ?? followCertificateFiles(flags.text("cert-dir"), undefined, use, log)
  return {
    metrics(to) {
      measured.metrics(to)
      to.counter(
        "troupe_webhook_requests_total",
        "Webhook requests of the API server by their outcome",
        ["path", "outcome"],
        answering.counts().map(({ path, outcome, count }) => [[path, outcome], count]),
      )
    },
    work: () => (rotation ? [workOf("cert-rotator", rotation.counts())] : []),
    stop: () => certificates.stop(),
  }
}

function rotated(cluster: Cluster, flags: FlagValues, namespace: string, use: (pair: KeyPair) => void, log: Log) {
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

/** Opened with the first certificate; later ones are taken over. */
function webhookPort(
  { flags, tls: settings, ports, log }: Pick<Begun, "flags" | "tls" | "ports" | "log">,
  { handler, refuse }: MeasuredWebhooks,
): (pair: KeyPair) => void {
  const bodies = { limitBytes: bodyLimitBytes, budgetBytes: bodyBudgetBytes, refuse }
  const at = { host: "0.0.0.0", port: flags.number("webhook-port"), bodies }
  let newest: KeyPair
  let port: Port | undefined
  const open = () => serve({ ...at, tls: { settings, pair: newest, http2: flags.boolean("webhook-http2") } }, [handler])
  return (pair) => {
    newest = pair
    port?.server()?.use(pair)
    port ??= ports.keepOpen("webhook", open, (server) => {
      // It may have come while the port was being opened.
      server.use(newest)
      log.info("webhooks enabled", { op: "startup", action: "webhooks enabled", port: server.port })
    })
  }
}
