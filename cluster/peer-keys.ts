import { maxGossipMembers } from "../protocols/memberlist/numbers.ts"

/**
 * Tracks which gossip encryption key each peer uses. Different MetalLB versions derive different keys from the same Secret.
 * This node accepts all of those keys, and replies to each peer with the peer's key.
 */
export class GossipEncryptionKeysByPeer {
  #keys: readonly Uint8Array[]
  readonly #byAddress = new Map<string, Uint8Array>()
  /**
   * Encrypts gossip to peers that have not sent a message yet.
   * A key rotation does not change it at once, because some nodes may lack the new key.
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
    // Once any peer uses the gossip key of MetalLB v0.16 (index 1), make that key the default.
    // Older versions derive a different key.
    if (key === this.#keys[1]) this.#defaultKey = key
    if (this.#byAddress.get(address) === key) return
    if (this.#byAddress.size >= maxGossipMembers) this.#byAddress.clear()
    this.#byAddress.set(address, key)
  }

  getKey(address: string): Uint8Array | undefined {
    return this.#byAddress.get(address) ?? this.#defaultKey
  }
}
