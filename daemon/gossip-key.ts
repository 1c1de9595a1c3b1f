import type { Cluster } from "../kubernetes/client/cluster.ts"
import { ensureMemberlistSecret } from "../kubernetes/client/memberlist-secret.ts"
import type { Begun } from "./begin.ts"

const retryMs = 10_000

export interface GossipKey {
  readonly stop: () => void
}

/**
 * With `--ml-secret-name`: sees to it that the Secret is there which encrypts the speakers' gossip. Speakers wait for it;
 * to assign addresses does not. So a failure is said, and tried again.
 */
export function keepGossipKey(
  cluster: Cluster,
  { flags, namespace, log }: Pick<Begun, "flags" | "namespace" | "log">,
): GossipKey {
  const name = flags.text("ml-secret-name")
  const deployment = flags.text("deployment")
  let retry: NodeJS.Timeout | undefined
  let stopped = name === ""
  let complaint = ""

  async function ensure(): Promise<void> {
    const made = await ensureMemberlistSecret(cluster, { namespace, name, deployment })
    if (stopped) return
    if (!made.ok) {
      if (made.error !== complaint)
        log.error("failed to create memberlist secret", { op: "CreateMlSecret", error: made.error })
      complaint = made.error
      retry = setTimeout(() => void ensure(), retryMs)
    } else if (made.value === "created") log.info("secret successfully created", { op: "CreateMlSecret", name })
    else log.debug("secret already exists, nothing to do", { op: "CreateMlSecret", name })
  }

  if (!stopped) void ensure()
  return {
    stop() {
      stopped = true
      clearTimeout(retry)
    },
  }
}
