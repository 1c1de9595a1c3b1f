import type { ConfigResources, ParsedService, ServiceKey } from "../../config/objects.ts"
import type { AllocationVerdict } from "./outcome.ts"
import { getSharingConstraints, parseCurrentAddresses } from "./request.ts"

/**
 * The new Services whose address this leader has chosen, and no node has announced. Only these get another address if a speaker
 * finds that a host has theirs. In any doubt, a Service is not among them.
 */
export class TentativeChoices {
  /** The pool of each choice. It is empty while the Service waits for a replacement. */
  readonly #pools = new Map<ServiceKey, string>()
  #isWatched = true
  #isRouted: (pool: string) => boolean = () => false

  has(key: ServiceKey): boolean {
    return this.#pools.has(key)
  }

  /** Call it when a node announces the Service, and when the Service is gone. */
  settle(key: ServiceKey): void {
    this.#pools.delete(key)
  }

  /** Without the watch of the layer 2 statuses, an announcement could pass unseen. */
  setWatched(isWatched: boolean): void {
    this.#isWatched = isWatched
    if (!isWatched) this.#pools.clear()
  }

  /** BGP announces an address without asking, so an advertisement that may select its pool counts as an announcement. */
  configure({ peers, bgpAdvertisements }: ConfigResources): void {
    this.#isRouted = (pool) =>
      peers.length > 0 &&
      bgpAdvertisements.some(
        ({ spec: { ipAddressPools: names = [], ipAddressPoolSelectors: selectors = [] } }) =>
          names.length === 0 || selectors.length > 0 || pool.split(",").some((name) => names.includes(name)),
      )
    for (const [key, pool] of this.#pools) if (this.#isRouted(pool)) this.settle(key)
  }

  /** `isKnown` is true if the records show that the Service has had an address. */
  record(service: ParsedService, { decision, reasons }: AllocationVerdict, isKnown: boolean): void {
    const { key } = service
    const { pool = "" } = decision
    const assigned = reasons.find((reason) => reason.kind === "assigned")
    const isChosen = ["automatic", "pool-selects-service", "requested-pool"].includes(assigned?.method ?? "")
    const isNew = isChosen && !isKnown && parseCurrentAddresses(service).length === 0
    const isOpen = this.has(key) && (isChosen || assigned === undefined)
    const isAlone = getSharingConstraints(service).sharing === ""
    if ((isNew || isOpen) && isAlone && this.#isWatched && !this.#isRouted(pool)) this.#pools.set(key, pool)
    else this.settle(key)
  }
}
