import fs from "node:fs"
import type { Cluster } from "../kubernetes/client/cluster.ts"
import { secrets } from "../kubernetes/client/collections.ts"
import { objectAt, textOf } from "../kubernetes/client/json.ts"
import { err, ok, type Result } from "../common/result.ts"
import type { Begun } from "./begin.ts"

const retryMs = 2_000

export interface GossipSecret {
  /** The key as the Secret has it, to the byte. */
  readonly key: Promise<Uint8Array>
  /** Why there is no key yet, in words. */
  readonly missing: () => string | undefined
  readonly stop: () => void
}

/**
 * With `--ml-secret-key-path`: the key that encrypts gossip. A new cluster has none until the controller has made the
 * Secret, and kubelet mounts it up to a minute later. So while there is no file the Secret is read from the API server,
 * again and again. Undefined: gossip is not encrypted.
 */
export function gossipSecret(
  cluster: Pick<Cluster, "request">,
  { flags, namespace, log }: Pick<Begun, "flags" | "namespace" | "log">,
  retryAfterMs = retryMs,
): GossipSecret | undefined {
  const directory = flags.text("ml-secret-key-path")
  if (directory === "") return undefined
  const file = `${directory}/secretkey`
  const name = flags.text("ml-secret-name")
  const ending = new AbortController()
  let complaint: string | undefined
  let retry: NodeJS.Timeout | undefined

  async function look(found: (key: Uint8Array) => void): Promise<void> {
    const mounted = readMounted(file)
    const key = mounted.ok ? mounted : await readSecret()
    if (ending.signal.aborted) return
    if (key.ok) {
      if (complaint !== undefined) log.info("the gossip key is there", { op: "gossipKey" })
      complaint = undefined
      return found(key.value)
    }
    const reason = [mounted, key].flatMap((one) => (one.ok ? [] : [one.error])).join("; ")
    if (reason !== complaint)
      log.warn("waiting for the gossip key; this node announces nothing by layer 2 without it", {
        op: "gossipKey",
        reason,
      })
    complaint = reason
    retry = setTimeout(() => void look(found), retryAfterMs)
  }

  async function readSecret(): Promise<Result<Uint8Array, string>> {
    const { path, resource } = secrets(namespace)
    const answer = await cluster.request({ verb: "get", path: `${path}/${name}`, resource, signal: ending.signal })
    if (!answer.ok) return err(`the Secret ${namespace}/${name} cannot be read: ${answer.error.message}`)
    const secretkey = textOf(objectAt(answer.value, "data")["secretkey"])
    return secretkey === ""
      ? err(`the Secret ${namespace}/${name} has no secretkey`)
      : ok(Uint8Array.from(Buffer.from(secretkey, "base64")))
  }

  return {
    key: new Promise((found) => void look(found)),
    missing: () => (complaint === undefined ? undefined : `no gossip key: ${complaint}`),
    stop() {
      ending.abort()
      clearTimeout(retry)
    },
  }
}

function readMounted(file: string): Result<Uint8Array, string> {
  try {
    return ok(fs.readFileSync(file))
  } catch (error) {
    return err(`${file} cannot be read: ${(error as NodeJS.ErrnoException).code}`)
  }
}
