import fs from "node:fs"
import type { SpeakerFlags } from "./flags/daemon.ts"
import type { Keyring } from "../cluster/messages.ts"
import type { ApiClient } from "../kubernetes/client/connection/api-client.ts"
import { secretCollection, selectByName } from "../kubernetes/client/connection/collections.ts"
import { startInformer } from "../kubernetes/client/watch/informer.ts"
import { systemTime, type Time } from "../kubernetes/client/connection/time.ts"
import { quietStartMs } from "../common/log.ts"
import { err, ok, type Result } from "../common/result.ts"
import type { DaemonContext } from "./context.ts"
import { KeyRotation } from "./keyring.ts"
import type { Secret } from "../kubernetes/objects.ts"
import { requestObject } from "../kubernetes/client/connection/requests.ts"

const retryMs = 2_000
const filePollMs = 10_000
const rotationMessages = {
  installed: "gossip key rotation started; both keys are accepted",
  primary: "gossip is now encrypted with the new key",
  complete: "gossip key rotation complete; the old key is no longer accepted",
}

export interface GossipSecret {
  /** The initial gossip key, byte for byte as in the Secret. */
  readonly key: Promise<Uint8Array>
  /** Returns the reason why the gossip encryption key is not available yet, or undefined once it is. */
  readonly getWaitReason: () => string | undefined
  /**
   * Starts watching the gossip key for changes, and calls `onChange` at each step of a key rotation. The latest step is repeated
   * every 10 s, because an actor that restarts misses its messages.
   */
  readonly follow: (onChange: (keyring: Keyring) => void) => void
  readonly stop: () => void
}

/**
 * Loads the gossip key from `--ml-secret-key-path`. While the file is missing, polls the Secret, because kubelet mounts
 * a new Secret up to a minute late. Returns undefined if gossip is not encrypted.
 */
export function loadGossipSecret(
  cluster: ApiClient,
  { flags, namespace, log }: Pick<DaemonContext<SpeakerFlags>, "flags" | "namespace" | "log">,
  time: Time = systemTime,
): GossipSecret | undefined {
  const directory = flags.text("ml-secret-key-path")
  if (directory === "") return undefined
  const file = `${directory}/secretkey`
  const name = flags.text("ml-secret-name")
  const secrets = secretCollection(namespace)
  const stopped = new AbortController()
  const quietUntilMs = time.monotonicMs() + quietStartMs
  let lastLogged: { readonly level: "info" | "warn"; readonly reason: string } | undefined
  let cancelRetry: (() => void) | undefined
  let isSameSecret = false

  async function load(onLoaded: (key: Uint8Array) => void): Promise<void> {
    const mounted = readMounted(file)
    const key = mounted.ok ? mounted : await readSecret()
    if (stopped.signal.aborted) return
    if (key.ok) {
      if (lastLogged !== undefined) log.info("loaded the gossip key", { op: "gossipKey" })
      lastLogged = undefined
      // A key from the Secret itself may have changed before the watch shows it.
      isSameSecret = !mounted.ok
      return onLoaded(key.value)
    }
    const reason = [mounted, key].flatMap((attempt) => (attempt.ok ? [] : [attempt.error])).join("; ")
    // In a new installation, the controller creates the Secret.
    const level = time.monotonicMs() < quietUntilMs ? "info" : "warn"
    if (reason !== lastLogged?.reason || level !== lastLogged.level)
      log[level]("this node makes no layer 2 announcements until the gossip key is available", {
        op: "gossipKey",
        reason,
      })
    lastLogged = { level, reason }
    cancelRetry = time.after(retryMs, () => void load(onLoaded))
  }

  async function readSecret(): Promise<Result<Uint8Array, string>> {
    const response = await requestObject(cluster, secrets, { verb: "get", name, signal: stopped.signal })
    if (!response.ok) return err(`the Secret ${namespace}/${name} cannot be read: ${response.error.message}`)
    const key = decodeKey(response.value)
    return key.length === 0 ? err(`the Secret ${namespace}/${name} has no value for the data key "secretkey"`) : ok(key)
  }

  /** Watches the gossip encryption key, and starts a key rotation whenever the key changes. */
  function follow(initial: Uint8Array, onChange: (keyring: Keyring) => void): void {
    if (initial.length === 0 || stopped.signal.aborted) return
    let latest: Keyring | undefined
    const rotation = new KeyRotation(initial, time, (keyring, step) => {
      log.info(rotationMessages[step], { op: "gossipKey" })
      latest = keyring
      onChange(keyring)
    })
    const informer = startInformer({ cluster, collection: selectByName(secrets, name), keep: decodeKey, log, time })
    function update(): void {
      const [watched] = informer.values.values()
      // Check that the watched Secret (`--ml-secret-name`) is the one that is mounted in this Pod.
      // Otherwise, this node could switch to a gossip key from an unrelated Secret.
      // The Secrets count as the same from the first time that the watched one contains this node's gossip key.
      isSameSecret ||= watched !== undefined && rotation.isTarget(watched)
      // Take the gossip key from the Secret watch if possible, because kubelet updates the mounted file much later.
      const key = isSameSecret ? ok(watched) : readMounted(file)
      if (key.ok && key.value !== undefined) rotation.rotateTo(key.value)
    }
    informer.listen({ changed: update })

    let cancelPoll = time.after(filePollMs, poll)
    function poll(): void {
      if (latest !== undefined) onChange(latest)
      update()
      cancelPoll = time.after(filePollMs, poll)
    }
    stopped.signal.addEventListener("abort", () => {
      cancelPoll()
      rotation.stop()
      void informer.stop()
    })
  }

  const key = new Promise<Uint8Array>((onLoaded) => void load(onLoaded))
  return {
    key,
    follow: (onChange) => void key.then((initial) => follow(initial, onChange)),
    getWaitReason: () => lastLogged && `no gossip key: ${lastLogged.reason}`,
    stop() {
      stopped.abort()
      cancelRetry?.()
    },
  }
}

const decodeKey = (secret: Secret): Uint8Array =>
  Uint8Array.from(Buffer.from(secret.data?.["secretkey"] ?? "", "base64"))

function readMounted(file: string): Result<Uint8Array, string> {
  try {
    return ok(fs.readFileSync(file))
  } catch (error) {
    return err(`${file} cannot be read: ${(error as NodeJS.ErrnoException).code}`)
  }
}
