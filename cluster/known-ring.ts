import { getNodeEndpoint, type SwimState } from "./swim/state.ts"

/**
 * The IP addresses of current and expected gossip members. If there are too many inbound TCP connections, those from these
 * addresses are closed last.
 */
export class KnownMemberAddresses {
  #machine: SwimState | undefined
  /** The IP addresses of the gossip members and expected peers. Computed on demand, and cleared when the membership changes. */
  #addresses: ReadonlySet<string> | undefined

  update(machine: SwimState, hasMembershipChanged: boolean): void {
    this.#machine = machine
    if (hasMembershipChanged) this.#addresses = undefined
  }

  get size(): number {
    const { nodes, peers } = this.#machine ?? {}
    return Math.max(nodes?.size ?? 0, peers?.length ?? 0)
  }

  has(address: string): boolean {
    this.#addresses ??= this.#listAddresses()
    return this.#addresses.has(address)
  }

  #listAddresses(): ReadonlySet<string> {
    const { nodes, peers = [] } = this.#machine ?? {}
    const members = [...(nodes?.values() ?? [])].map(getNodeEndpoint)
    return new Set([...members, ...peers].map(({ address }) => address))
  }
}
