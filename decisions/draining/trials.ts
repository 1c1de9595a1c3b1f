import type { Ip } from "../../protocols/ip.ts"
import type { DrainingProblem } from "./status.ts"

/** A probe with the address and port of a Service, which meets the firewall rules that a passed packet meets. */
export interface Trial {
  readonly address: Ip
  readonly port: number
}

/** A peer is barred for an address after this many trials in a row, while it returns the other probes. */
const maxMisses = 3

/** Tries the addresses in turn, new ones first, and records with which peers their packets cannot be exchanged. */
export class Trials {
  /** For each address that has failed, its port and the peers, by name. */
  readonly barred = new Map<Ip, { readonly port: number; readonly peers: ReadonlySet<string> }>()
  /** The addresses in the order of their next trial, with the number of trials so far. */
  readonly #turns = new Map<Ip, { ports: readonly number[]; readonly count: number }>()
  readonly #untried = new Set<Ip>()
  /** The trial that some peers have missed, and how often. */
  #open: (Trial & { readonly misses: number }) | undefined

  /** An address without ports is not tried. */
  set(address: Ip, ports: readonly number[]): void {
    const known = this.#turns.get(address)
    if (!ports.includes(this.barred.get(address)?.port ?? 0)) this.barred.delete(address)
    if (this.#open?.address === address && !ports.includes(this.#open.port)) this.#open = undefined
    if (ports.length === 0) for (const some of [this.#turns, this.#untried]) some.delete(address)
    else if (known !== undefined) known.ports = ports
    else {
      this.#turns.set(address, { ports, count: 0 })
      this.#untried.add(address)
    }
  }

  get isInDoubt(): boolean {
    return this.#open !== undefined
  }

  next(): Trial | undefined {
    const address = this.#untried.values().next().value ?? this.#turns.keys().next().value
    if (this.#open !== undefined || address === undefined) return this.#open
    const { ports = [], count = 0 } = this.#turns.get(address) ?? {}
    return { address, port: this.barred.get(address)?.port ?? ports[count % ports.length] ?? 0 }
  }

  findProblem(): DrainingProblem | undefined {
    const [address, barred] = this.barred.entries().next().value ?? []
    if (barred === undefined) return undefined
    const error = `a firewall or switch drops the packets for ${address} port ${barred.port} between the nodes`
    return { rule: "failed", error }
  }

  /** Records which peers have not returned a trial. Returns true if that changes `barred`. */
  record({ address, port }: Trial, missed: ReadonlySet<string>): boolean {
    const [turn, before] = [this.#turns.get(address), this.barred.get(address)?.peers ?? new Set<string>()]
    const misses = (this.#open?.misses ?? 0) + 1
    this.#open = turn && !missed.isSubsetOf(before) && misses < maxMisses ? { address, port, misses } : undefined
    if (turn === undefined || this.#open !== undefined) return false

    for (const some of [this.#turns, this.#untried, this.barred]) some.delete(address)
    this.#turns.set(address, { ports: turn.ports, count: turn.count + 1 })
    if (missed.size > 0) this.barred.set(address, { port, peers: missed })
    // One rule may have barred the others too.
    else if (before.size > 0) for (const other of this.barred.keys()) this.#untried.add(other)
    return missed.symmetricDifference(before).size > 0
  }
}
