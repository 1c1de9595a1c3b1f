import type { ControllerFlags } from "./flags/daemon.ts"
import type { ApiClient } from "../kubernetes/client/connection/api-client.ts"
import { ensureMemberlistSecret } from "../kubernetes/client/writers/memberlist-secret.ts"
import type { DaemonContext } from "./context.ts"

const retryMs = 10_000

/** Creates the Secret named by `--ml-secret-name` if it is missing. Failures are logged and retried in the background. */
export function ensureGossipKey(
  cluster: ApiClient,
  { flags, namespace, log }: Pick<DaemonContext<ControllerFlags>, "flags" | "namespace" | "log">,
): { readonly stop: () => void } {
  const name = flags.text("ml-secret-name")
  const deployment = flags.text("deployment")
  let retry: NodeJS.Timeout | undefined
  let isStopped = name === ""
  let lastLoggedError = ""

  async function ensure(): Promise<void> {
    const result = await ensureMemberlistSecret(cluster, { namespace, name, deployment })
    if (isStopped) return
    if (!result.ok) {
      if (result.error !== lastLoggedError)
        log.error("failed to create memberlist secret", { op: "CreateMlSecret", error: result.error })
      lastLoggedError = result.error
      retry = setTimeout(() => void ensure(), retryMs)
    } else if (result.value === "created") log.info("secret successfully created", { op: "CreateMlSecret", name })
    else log.debug("secret already exists, nothing to do", { op: "CreateMlSecret", name })
  }

  if (!isStopped) void ensure()
  return {
    stop() {
      isStopped = true
      clearTimeout(retry)
    },
  }
}
