import type { Keyring } from "../cluster/messages.ts"
import type { Time } from "../kubernetes/client/connection/time.ts"

/**
 * The delay before a speaker starts to encrypt with a new gossip key. By then every speaker has that key, even a speaker that
 * must wait for kubelet to update the mounted Secret.
 */
const useAfterMs = 120_000
const removeAfterMs = 300_000
/** The maximum number of installed gossip keys. It is small, because an invalid packet is tried with every key. */
const maxKeys = 4

type RotationStep = "installed" | "primary" | "complete"

/** Rotates the gossip key in memberlist's three steps: install the new key, make it the primary key, remove the old key. */
export class KeyRotation {
  readonly #time: Pick<Time, "after">
  readonly #onChange: (keyring: Keyring, step: RotationStep) => void
  #target: Uint8Array
  #keyring: Keyring
  #timers: readonly (() => void)[] = []

  constructor(
    initial: Uint8Array,
    time: Pick<Time, "after">,
    onChange: (keyring: Keyring, step: RotationStep) => void,
  ) {
    this.#target = initial
    this.#keyring = { active: [initial], retired: [] }
    this.#time = time
    this.#onChange = onChange
  }

  /** Returns true if `key` is the newest gossip encryption key, even if the rotation to it has not finished yet. */
  isTarget(key: Uint8Array): boolean {
    return Buffer.compare(key, this.#target) === 0
  }

  /** Starts rotating to a new gossip encryption key, replacing any running rotation. Ignores an empty or unchanged key. */
  rotateTo(key: Uint8Array): void {
    if (key.length === 0 || this.isTarget(key)) return
    this.stop()
    this.#target = key
    const { active, retired } = this.#keyring
    const old = [...active, ...retired].filter((other) => !this.isTarget(other)).slice(0, maxKeys - 1)
    this.#publish({ active: [active[0] ?? key, key], retired: old.filter((other) => other !== active[0]) }, "installed")
    this.#timers = [
      this.#time.after(useAfterMs, () => this.#publish({ active: [key], retired: old }, "primary")),
      this.#time.after(removeAfterMs, () => this.#publish({ active: [key], retired: [] }, "complete")),
    ]
  }

  stop(): void {
    for (const cancel of this.#timers) cancel()
  }

  #publish(keyring: Keyring, step: RotationStep): void {
    this.#keyring = keyring
    this.#onChange(keyring, step)
  }
}
