import { endpointOf, type State } from "./swim/state.ts"

/**
 * Knows which addresses belong to the ring: members, and nodes that should be members. Needed when a stranger opens a
 * stream.
 */
export class KnownRing {
  #machine: State | undefined
  /** Computed only when it is asked for, since it changes with each member. */
  #addresses: ReadonlySet<string> | undefined

  update(machine: State, othersThanBefore: boolean): void {
    this.#machine = machine
    if (othersThanBefore) this.#addresses = undefined
  }

  get size(): number {
    const { nodes, peers } = this.#machine ?? {}
    return Math.max(nodes?.size ?? 0, peers?.length ?? 0)
  }

  has(address: string): boolean {
    this.#addresses ??= this.#allAddresses()
    return this.#addresses.has(address)
  }

  #allAddresses(): ReadonlySet<string> {
    const { nodes, peers = [] } = this.#machine ?? {}
    const members = [...(nodes?.values() ?? [])].map(endpointOf)
    return new Set([...members, ...peers].map(({ address }) => address))
  }
}
