import { largestRing } from "../protocols/memberlist/numbers.ts"

/**
 * Which key each address encrypts with. MetalLB's versions make different keys of the same Secret, and each reads its own
 * alone. This node reads all of them, and answers each address with the key that the address has used.
 */
export class SpokenKeys {
  #keys: readonly Uint8Array[]
  readonly #byAddress = new Map<string, Uint8Array>()
  /** For an address that has sent nothing yet: the first key, until somebody has used another. */
  #usual: Uint8Array | undefined

  constructor(keys: readonly Uint8Array[]) {
    this.#keys = keys
    this.#usual = keys[0]
  }

  /** Replaces the keys that may be used for sending. Addresses keep their key if it is still among them. */
  replace(keys: readonly Uint8Array[]): void {
    const find = (old: Uint8Array) => keys.find((key) => Buffer.compare(key, old) === 0)
    this.#keys = keys
    this.#usual = (this.#usual && find(this.#usual)) ?? keys[0]
    for (const [address, key] of this.#byAddress) if (find(key) === undefined) this.#byAddress.delete(address)
  }

  /** Called for what could be decrypted, so a stranger without the Secret adds nothing. */
  heard(address: string, key: Uint8Array): void {
    if (!this.#keys.includes(key)) return
    // The first two keys are derived from the primary secret. Not every node has a newer secret yet.
    if (key === this.#keys[1]) this.#usual = key
    if (this.#byAddress.get(address) === key) return
    if (this.#byAddress.size >= largestRing) this.#byAddress.clear()
    this.#byAddress.set(address, key)
  }

  of(address: string): Uint8Array | undefined {
    return this.#byAddress.get(address) ?? this.#usual
  }
}
