import fs from "node:fs"
import type { Keyring } from "../cluster/messages.ts"
import type { Cluster } from "../kubernetes/client/cluster.ts"
import { secrets } from "../kubernetes/client/collections.ts"
import { startFeed } from "../kubernetes/client/feed.ts"
import { realTime as time } from "../kubernetes/client/time.ts"
import { objectAt, textOf } from "../kubernetes/client/json.ts"
import { err, ok, type Result } from "../common/result.ts"
import type { Begun } from "./begin.ts"
import { KeyRotation } from "./keyring.ts"

const retryMs = 2_000
const filePollMs = 10_000
const rotationMessages = {
  installed: "gossip key rotation started; both keys are accepted",
  primary: "the new gossip key is now the primary key",
  complete: "gossip key rotation complete; the old key is no longer accepted",
}

export interface GossipSecret {
  /** The key as the Secret has it, to the byte. */
  readonly key: Promise<Uint8Array>
  /** Why there is no key yet, in words. */
  readonly missing: () => string | undefined
  /** Watches the key from now on, and calls `onChange` at each step of a rotation. */
  readonly follow: (onChange: (keyring: Keyring) => void) => void
  readonly stop: () => void
}

/**
 * With `--ml-secret-key-path`: the key that encrypts gossip. A new cluster has none until the controller has made the
 * Secret, and kubelet mounts it up to a minute later. So while there is no file the Secret is read from the API server,
 * again and again. Undefined: gossip is not encrypted.
 */
export function gossipSecret(
  cluster: Cluster,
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
    const key = keyOf(answer.value)
    return key.length === 0 ? err(`the Secret ${namespace}/${name} has no secretkey`) : ok(key)
  }

  /** A watch sees a new key long before kubelet mounts it. It is used once the named Secret has matched the mounted key. */
  function follow(initial: Uint8Array, onChange: (keyring: Keyring) => void): void {
    if (initial.length === 0 || ending.signal.aborted) return
    const rotation = new KeyRotation(initial, time, (keyring, step) => {
      log.info(rotationMessages[step], { op: "gossipKey" })
      onChange(keyring)
    })
    const collection = { ...secrets(namespace), fieldSelector: `metadata.name=${name}` }
    const feed = startFeed({ cluster, collection, keep: keyOf, log, time })
    let isSameSecret = false
    function update(): void {
      const [watched] = feed.values.values()
      isSameSecret ||= watched !== undefined && rotation.isTarget(watched)
      const key = isSameSecret ? ok(watched) : readMounted(file)
      if (key.ok && key.value !== undefined) rotation.rotateTo(key.value)
    }
    feed.listen({ changed: update })
    const poll = setInterval(update, filePollMs)
    ending.signal.addEventListener("abort", () => {
      clearInterval(poll)
      rotation.stop()
      void feed.stop()
    })
  }

  const key = new Promise<Uint8Array>((found) => void look(found))
  return {
    key,
    follow: (onChange) => void key.then((initial) => follow(initial, onChange)),
    missing: () => (complaint === undefined ? undefined : `no gossip key: ${complaint}`),
    stop() {
      ending.abort()
      clearTimeout(retry)
    },
  }
}

const keyOf = (secret: unknown): Uint8Array =>
  Uint8Array.from(Buffer.from(textOf(objectAt(secret, "data")["secretkey"]), "base64"))

function readMounted(file: string): Result<Uint8Array, string> {
  try {
    return ok(fs.readFileSync(file))
  } catch (error) {
    return err(`${file} cannot be read: ${(error as NodeJS.ErrnoException).code}`)
  }
}
