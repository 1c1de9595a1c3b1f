import type { Log } from "../supervision/actor.ts"
import { UserError } from "../common/user-error.ts"

let log: Log | undefined

/** Sets the log for start-up errors. */
export function setFatalErrorLogger(to: Log): void {
  log = to
}

/** The fatal startup errors whose wording matches MetalLB's. An error starts with one of these, then a colon and the cause. */
const messages = [
  "failed to parse TLS configuration",
  "Unable to get namespace from pod service account data, please specify --namespace or METALLB_NAMESPACE",
  "failed to create k8s client",
]

/**
 * Logs a UserError that ends the daemon.
 * @throws the error with which `running` rejects, after logging it.
 */
export async function logFatalError(running: Promise<number>): Promise<number> {
  try {
    return await running
  } catch (error) {
    if (error instanceof UserError) {
      const message = messages.find((prefix) => error.message.startsWith(`${prefix}: `))
      const cause = message === undefined ? error.message : error.message.slice(message.length + 2)
      log?.error(message ?? "failed to start", { op: "startup", error: cause })
    }
    throw error
  }
}
