import { maxRingSize } from "../protocols/memberlist/numbers.ts"

/**
 * Tracks which gossip encryption key each peer uses. Different MetalLB versions derive different keys from the same Secret.
 * This node accepts all of those keys, and replies to each peer with the peer's key.
 */
export class PeerEncryptionKeys {
  #keys: readonly Uint8Array[]
  readonly #byAddress = new Map<string, Uint8Array>()
  /**
   * The encryption key for peers that have not sent any gossip yet.
   * A key rotation does not replace this key at once, because some nodes may lack the new one.
   */
  #defaultKey: Uint8Array | undefined

  constructor(keys: readonly Uint8Array[]) {
    this.#keys = keys
    this.#defaultKey = keys[0]
  }

  /** Replaces the gossip encryption keys. If a peer's key is removed, messages to that peer use the default key. */
  replace(keys: readonly Uint8Array[]): void {
    const find = (old: Uint8Array) => keys.find((key) => Buffer.compare(key, old) === 0)
    this.#keys = keys
    this.#defaultKey = (this.#defaultKey && find(this.#defaultKey)) ?? keys[0]
    for (const [address, key] of this.#byAddress) if (find(key) === undefined) this.#byAddress.delete(address)
  }

  /**
   * Records the gossip encryption key that the peer at `address` uses. Call it only after a successful decryption, so that
   * unauthenticated senders cannot fill the table of peers.
   */
  record(address: string, key: Uint8Array): void {
    if (!this.#keys.includes(key)) return
    // `#keys[1]` is the gossip key in the format of MetalLB v0.16 and later.
    // Once any peer uses that key, also use it for peers whose key is unknown.
    if (key === this.#keys[1]) this.#defaultKey = key
    if (this.#byAddress.get(address) === key) return
    if (this.#byAddress.size >= maxRingSize) this.#byAddress.clear()
    this.#byAddress.set(address, key)
  }

  getKey(address: string): Uint8Array | undefined {
    return this.#byAddress.get(address) ?? this.#defaultKey
  }
}
