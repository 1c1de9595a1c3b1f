import type { Log } from "../common/log.ts"
import { UserError } from "../common/user-error.ts"

let log: Log | undefined

/** Sets the logger to which fatal startup errors are written. */
export function setFatalLog(logger: Log): void {
  log = logger
}

/** The prefixes of fatal startup errors, worded as in MetalLB. In an error message, a colon and the cause follow the prefix. */
const messages = [
  "failed to parse TLS configuration",
  "Unable to get namespace from pod service account data, please specify --namespace or METALLB_NAMESPACE",
  "failed to create k8s client",
]

/**
 * Waits for the daemon's exit code. If the daemon fails with a UserError, logs that error.
 * @throws any error with which `daemonExitCode` rejects, including a UserError.
 */
export async function logFatalError(daemonExitCode: Promise<number>): Promise<number> {
  try {
    return await daemonExitCode
  } catch (error) {
    if (error instanceof UserError) {
      const message = messages.find((prefix) => error.message.startsWith(`${prefix}: `))
      const cause = message === undefined ? error.message : error.message.slice(message.length + 2)
      log?.error(message ?? "failed to start", { op: "startup", error: cause })
    }
    throw error
  }
}
