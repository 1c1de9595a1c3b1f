import { parseAddressRecords } from "../../../config/address-records.ts"
import type { ParsedService, ServiceKey } from "../../../config/objects.ts"

/*
 * Checks every revision of the Services against four promises. It shares no rule with the allocator.
 *
 * 1. No write gives an address to a Service that may not share it with one that shows it.
 * 2. No Service loses an address without a cause.
 * 3. No retained address goes to another Service while an equal one is free.
 * 4. A new address is from the pool that the Service and its Namespace select in that revision, unless the Service was displaced from it,
 *    or is awaited there, and has a slip in its request or had the address under the same request.
 *
 * It expects the pools and Services of `workload.ts`.
 */

interface Holding {
  /** Each version of the Service since it got the address. A controller with a stale watch may have decided on any of them. */
  readonly versions: ParsedService[]
  hasCause: boolean
}

const getKey = ({ annotations }: ParsedService) => annotations["metallb.io/allow-shared-ip"]
const getPool = ({ annotations }: ParsedService) => annotations["metallb.io/address-pool"]
const listAddresses = (service: ParsedService | undefined) => service?.ingress.map(({ ip }) => ip) ?? []
const describeHolding = (address: string, service: ParsedService) =>
  `${service.key} ${address} ${getPool(service)} ${service.loadBalancerIP}`
const mayShare = (a: ParsedService, b: ParsedService) =>
  getKey(a) !== undefined &&
  getKey(a) === getKey(b) &&
  !a.ports.some(({ port }) => b.ports.some((other) => other.port === port))

const poolsByPrefix = { "10.0.3.": "tight", "10.0.4.": "flapping", "10.2.": "private", "fc02:": "private" }
const findPool = (address: string) =>
  Object.entries(poolsByPrefix).find(([prefix]) => address.startsWith(prefix))?.[1] ?? "open"

function selectPool(service: ParsedService): string {
  if (service.loadBalancerIP !== undefined) return findPool(service.loadBalancerIP)
  return getPool(service) ?? (service.namespace.startsWith("private-") ? "private" : "open")
}

export class AddressChecker {
  readonly violations: string[] = []
  /** How often each promise was put to the test. */
  readonly counts = { revisions: 0, assigned: 0, lost: 0, retained: 0 }
  readonly #services = new Map<ServiceKey, ParsedService>()
  readonly #holdings = new Map<string, Map<ServiceKey, Holding>>()
  readonly #retained = new Map<string, ServiceKey>()
  /** The addresses that the ConfigMap has retained for each Service, and that its record has listed ever since. */
  #returnable = new Map<ServiceKey, readonly string[]>()
  /** `KEY ADDRESS` for each address that a living Service has lost in the pool that comes and goes. */
  readonly #displaced = new Set<string>()
  /** The addresses of deleted Services that the records have had as held, while no living Service showed the records to be its own. */
  readonly awaitable = new Set<string>()
  /** Such addresses of a Service that is not deleted yet, and has shown none since. It looks like a restored one. */
  readonly #unproven = new Map<ServiceKey, readonly string[]>()
  /** Each address that a Service has shown, with its key and request. */
  readonly #shown = new Set<string>()
  readonly #requested = new Set<string>()
  readonly #readRecords: () => string

  /** `readRecords` returns the text of the retention ConfigMap. A record that is not saved yet may die with its leader. */
  constructor(readRecords: () => string) {
    this.#readRecords = readRecords
  }

  /** `service` is undefined if it was deleted. */
  observe(key: ServiceKey, service: ParsedService | undefined): void {
    this.counts.revisions++
    this.#readReturnable()
    const before = this.#services.get(key)
    if (service === undefined) this.#services.delete(key)
    else this.#services.set(key, service)
    this.#readAwaitable()
    if (service?.loadBalancerIP !== undefined) this.#requested.add(service.loadBalancerIP)
    for (const address of listAddresses(before))
      if (before && !listAddresses(service).includes(address)) this.#onLost(address, before, service)
    if (service === undefined) return
    for (const address of listAddresses(service)) {
      if (!listAddresses(before).includes(address)) this.#onAssigned(address, service)
      this.#holdings.get(address)?.get(key)?.versions.push(service)
      this.#shown.add(describeHolding(address, service))
      this.#markCauses(address)
    }
    for (const [address, owner] of this.#retained) if (owner === key) this.#retained.delete(address)
  }

  /** Call it when all faults have ended and the controller has had time. */
  finish(hasFlapping = true): void {
    for (const [address, holdings] of this.#holdings)
      for (const key of holdings.keys())
        if (!this.#isValid(address, key, this.#isSlip(address, key, hasFlapping)))
          this.violations.push(`in the end, ${key} still shows ${address}`)
    for (const service of this.#services.values()) {
      const isServable = service.loadBalancerIP === undefined && getPool(service) === undefined
      if (service.type === "LoadBalancer" && isServable && service.ingress.length === 0)
        this.violations.push(`in the end, ${service.key} has no address`)
      if (service.conditions?.["troupe.dev/Assigning"])
        this.violations.push(`in the end, ${service.key} still has a barrier`)
    }
  }

  /**
   * A record can be saved as held before a slow write shows the address in the Service's status. Such a record proves nothing
   * alone, because the allocator also saves it for an address that it should not have given.
   */
  #readReturnable(): void {
    const { records } = parseAddressRecords(this.#readRecords())
    this.#returnable = new Map(
      records.entries().map(([key, { addresses, releasedAtMs }]) => {
        const before = this.#returnable.get(key) ?? []
        return [key, addresses.filter((ip) => releasedAtMs !== undefined || before.includes(ip))]
      }),
    )
  }

  #readAwaitable(): void {
    const held = [...parseAddressRecords(this.#readRecords()).records].filter(
      ([, one]) => one.releasedAtMs === undefined,
    )
    const isShown = (key: ServiceKey, address: string) => listAddresses(this.#services.get(key)).includes(address)
    if (!held.some(([key, { addresses }]) => addresses.some((address) => isShown(key, address))))
      for (const [key, { addresses }] of held) this.#unproven.set(key, addresses)
    for (const [key, addresses] of this.#unproven) {
      const service = this.#services.get(key)
      if (service === undefined) for (const address of addresses) this.awaitable.add(address)
      if (service === undefined || service.ingress.length > 0) this.#unproven.delete(key)
    }
  }

  #onAssigned(address: string, service: ParsedService): void {
    this.counts.assigned++
    const { key, resourceVersion } = service
    const isSlip = service.loadBalancerIP !== undefined && this.#isSlip(address, key, false)
    const isRestored = this.awaitable.has(address) && (isSlip || this.#shown.has(describeHolding(address, service)))
    if (findPool(address) !== selectPool(service) && !isRestored && !this.#displaced.delete(`${key} ${address}`))
      this.violations.push(
        `revision ${resourceVersion}: ${key} got ${address}, but selects the pool ${selectPool(service)}`,
      )
    const holdings = this.#holdings.get(address) ?? new Map<ServiceKey, Holding>()
    for (const [other, { versions }] of holdings)
      if (!versions.some((version) => mayShare(version, service)))
        this.violations.push(`revision ${resourceVersion}: ${key} got ${address}, which ${other} shows`)
    this.#holdings.set(address, holdings.set(key, { versions: [], hasCause: false }))
    // The open pools always have addresses that were never used.
    const owner = this.#retained.get(address) ?? key
    // An address can be retained for Services of two namespaces, and either may get it back.
    const isOwn = this.#returnable.get(key)?.includes(address) ?? false
    if (owner !== key && !isOwn && !this.#requested.has(address))
      this.violations.push(`revision ${resourceVersion}: ${key} got ${address}, which is retained for ${owner}`)
    this.#retained.delete(address)
  }

  #onLost(address: string, before: ParsedService, after: ParsedService | undefined): void {
    const { key } = before
    const holdings = this.#holdings.get(address)
    const { hasCause = false, versions = [] } = holdings?.get(key) ?? {}
    holdings?.delete(key)
    if (after === undefined) {
      const saved = parseAddressRecords(this.#readRecords()).records.get(key)?.addresses
      const isAlone = versions.every((version) => getKey(version) === undefined)
      if (hasCause || !isAlone || findPool(address) !== "open" || !saved?.some((ip) => ip === address)) return
      this.counts.retained++
      return void this.#retained.set(address, key)
    }
    this.counts.lost++
    if (findPool(address) === "flapping") this.#displaced.add(`${key} ${address}`)
    // A Service that changes its ports or key may collide with a sharer whose status is not written yet.
    const terms = new Set(versions.map((version) => `${getKey(version)} ${version.ports[0]?.port}`))
    const hasLeft = terms.size > 1 && versions.some((version) => getKey(version) !== undefined)
    if (!hasCause && !hasLeft && after.type === "LoadBalancer" && findPool(address) !== "flapping")
      this.violations.push(`revision ${after.resourceVersion}: ${key} lost ${address} without a cause`)
  }

  #markCauses(address: string): void {
    for (const [key, holding] of this.#holdings.get(address) ?? []) holding.hasCause ||= !this.#isValid(address, key)
  }

  /** A Service keeps its address if it requests a taken one of the same pool, or one of the same /16 that is in no pool. */
  #isSlip(address: string, key: ServiceKey, hasFlapping: boolean): boolean {
    const requested = this.#services.get(key)?.loadBalancerIP ?? address
    if (findPool(requested) === "flapping" && !hasFlapping) return /^10\.0\.[03]\./.test(address)
    const holders = [...(this.#holdings.get(requested)?.keys() ?? [])]
    const isSwap = holders.every((other) => this.#services.get(other)?.loadBalancerIP === address)
    return findPool(requested) === findPool(address) && !isSwap
  }

  #isValid(address: string, key: ServiceKey, isSlip = false): boolean {
    const service = this.#services.get(key)
    if (service?.type !== "LoadBalancer" || (!isSlip && (service.loadBalancerIP ?? address) !== address)) return false
    const others = [...(this.#holdings.get(address)?.keys() ?? [])].flatMap((other) =>
      other === key ? [] : (this.#services.get(other) ?? []),
    )
    return (
      (getPool(service) ?? findPool(address)) === findPool(address) && others.every((other) => mayShare(other, service))
    )
  }
}
