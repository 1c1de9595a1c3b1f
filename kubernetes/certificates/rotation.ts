import { type Log, quietStartMs } from "../../common/log.ts"
import type { ApiClient } from "../client/connection/api-client.ts"
import { secretCollection, selectByName } from "../client/connection/collections.ts"
import { startInformer } from "../client/watch/informer.ts"
import { getResourceVersion } from "../client/connection/metadata.ts"
import {
  toReconcileResult,
  type ReconcileResult,
  type ReconcilerCounts,
  startReconciler,
} from "../client/writers/reconciler.ts"
import { systemTime, type Time } from "../client/connection/time.ts"
import type { KeyPair } from "./certificates.ts"
import { injectCaBundle, type CaBundleTarget, caBundleTargets } from "./inject.ts"
import { ensureCertificates } from "./secret.ts"

export interface RotationOptions {
  readonly cluster: ApiClient
  readonly namespace: string
  /** The name of the Secret with the certificates. It is created if it is missing. */
  readonly secretName: string
  /** The name that the API server connects to: `<service>.<namespace>.svc`. */
  readonly dnsName: string
  /** Called with the first server certificate and with each replacement. */
  readonly serve: (pair: KeyPair) => void
  readonly log: Log
  readonly time?: Time
}

export interface CertificateRotator {
  counts(): ReconcilerCounts
  stop(): Promise<void>
}

const checkEveryMs = 12 * 60 * 60 * 1000
const queueKey = "certificates"

/**
 * Keeps the webhook certificates in the Secret valid, and injects the CA into the `caBundle` fields. It runs at startup, every
 * twelve hours, and when the Secret or an object with such a field changes.
 */
export function rotateCertificates(options: RotationOptions): CertificateRotator {
  const { cluster, namespace, secretName, dnsName, serve, log, time = systemTime } = options
  const secret = { cluster, namespace, name: secretName, dnsName, log }
  let served: KeyPair | undefined
  const lastOutcomes = new Map<CaBundleTarget, string>()
  const quietUntilMs = time.monotonicMs() + quietStartMs

  const reconciler = startReconciler({ description: "webhook certificates", workers: 1, reconcile, log, time })
  const watched = [{ collection: secretCollection(namespace), name: secretName }, ...caBundleTargets]
  const informers = watched.map((object) => {
    const collection = selectByName(object.collection, object.name)
    // Cache only the resourceVersion, because the object may be secret or large.
    const informer = startInformer({ cluster, collection, keep: getResourceVersion, log, time })
    informer.listen({ changed: () => reconciler.add(queueKey) })
    return informer
  })
  reconciler.add(queueKey)

  async function reconcile(_: string, signal: AbortSignal): Promise<ReconcileResult> {
    const kept = await ensureCertificates(secret, time.wallMs(), signal)
    if (!kept.ok) return toReconcileResult(kept.error)
    const { certificates } = kept.value
    let hasWritten = kept.value.hasWritten
    let failed: ReconcileResult | undefined
    let requeueAfterMs = checkEveryMs
    for (const target of caBundleTargets) {
      const injected = await injectCaBundle(cluster, target, certificates.ca.cert, namespace, signal)
      if (!injected.ok) failed = toReconcileResult(injected.error)
      // Helm and kubectl create the webhook configuration after the controller's Deployment.
      else if (injected.value === "missing" && time.monotonicMs() < quietUntilMs) requeueAfterMs = quietStartMs
      else {
        hasWritten ||= injected.value === "written"
        logOutcome(target, injected.value)
      }
    }
    if (signal.aborted) return { kind: "conflict" }
    // Use the new certificate even if injecting the CA bundle failed, because the API server may already trust this CA.
    const { server } = certificates
    if (served?.cert !== server.cert || !served.key.equals(server.key.reveal())) {
      served = server
      serve(server)
    }
    return failed ?? { kind: "done", hasWritten, requeueAfterMs }
  }

  function logOutcome(target: CaBundleTarget, outcome: string): void {
    if (lastOutcomes.get(target) === outcome) return
    lastOutcomes.set(target, outcome)
    const { name, collection } = target
    const fields = { op: "certRotation", name }
    if (outcome === "written") log.info(`injected the webhook CA certificate into ${collection.kind} ${name}`, fields)
    if (outcome === "missing")
      log.warn(`${collection.kind} ${name} does not exist, so its webhooks will not be called`, fields)
    if (outcome === "no-webhook")
      log.warn(`${collection.kind} ${name} configures no webhook in the namespace ${namespace}`, fields)
  }

  return {
    counts: () => reconciler.counts(),
    async stop() {
      await Promise.all([reconciler.stop(), ...informers.map((informer) => informer.stop())])
    },
  }
}
