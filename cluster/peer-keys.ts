import { maxRingSize } from "../protocols/memberlist/numbers.ts"

/**
 * Tracks the encryption key of each peer address. MetalLB's versions derive different keys from one Secret, so this
 * node accepts all of them and replies with the key that the peer used.
 */
export class PeerEncryptionKeys {
  #keys: readonly Uint8Array[]
  readonly #byAddress = new Map<string, Uint8Array>()
  /** The key for an address that has sent nothing yet. */
  #defaultKey: Uint8Array | undefined

  constructor(keys: readonly Uint8Array[]) {
    this.#keys = keys
    this.#defaultKey = keys[0]
  }

  /** Replaces the keys that may be used for sending. Addresses keep their key if it is still among them. */
  replace(keys: readonly Uint8Array[]): void {
    const find = (old: Uint8Array) => keys.find((key) => Buffer.compare(key, old) === 0)
    this.#keys = keys
    this.#defaultKey = (this.#defaultKey && find(this.#defaultKey)) ?? keys[0]
    for (const [address, key] of this.#byAddress) if (find(key) === undefined) this.#byAddress.delete(address)
  }

  /** Records the key of a message that was decrypted, so unauthenticated senders add no entries. */
  record(address: string, key: Uint8Array): void {
    if (!this.#keys.includes(key)) return
    // The first two keys are derived from the primary secret, and the second is that of MetalLB v0.16. It becomes the default
    // once a peer uses it. Keys of other secrets do not, because not every node has them yet.
    if (key === this.#keys[1]) this.#defaultKey = key
    if (this.#byAddress.get(address) === key) return
    if (this.#byAddress.size >= maxRingSize) this.#byAddress.clear()
    this.#byAddress.set(address, key)
  }

  getKey(address: string): Uint8Array | undefined {
    return this.#byAddress.get(address) ?? this.#defaultKey
  }
}
