import { isDeepStrictEqual } from "node:util"
import { setOrDelete, takeSetValues } from "../../common/collections.ts"
import type { AvoidedAddress, Flow, NatTables } from "../../common/nat-tables.ts"
import type { ServedAddress } from "../../decisions/nat/address.ts"
import { type AvoidanceInput, type AvoidancePlan, planAvoidance } from "../../decisions/nat/avoidance.ts"
import type { Ip } from "../../protocols/ip.ts"
import { NatTable } from "./table.ts"

/** Keeps one family's table of avoidance in line with the verdicts. It plans an address only when something has changed for it. */
export class Avoider {
  readonly table: NatTable<null, AvoidedAddress>
  /** This family's addresses. */
  readonly #addresses = new Map<Ip, ServedAddress>()
  readonly plans = new Map<Ip, AvoidancePlan>()
  /** True once the rules have seen a connection that kube-proxy has translated. Another data plane would bypass them. */
  isProven = false
  /** True once they have had no room for a client. */
  isCrowded = false
  readonly #kernel: NatTables
  readonly #stale = new Set<Ip>()
  #planned: Omit<AvoidanceInput, "nowMs"> | undefined
  /** The nodes whose answered UDP flows have moved. */
  #moved: readonly string[] = []

  constructor(kernel: NatTables) {
    this.#kernel = kernel
    this.table = new NatTable(kernel.avoidance)
  }

  setAddress(ip: Ip, address: ServedAddress | undefined): void {
    setOrDelete(this.#addresses, ip, address)
    if (this.#planned?.deadGroups.size) this.#stale.add(ip)
  }

  /** An answered UDP flow moves only if its Pod is on one of the nodes that are `givenUp`. */
  keep(input: AvoidanceInput, givenUp: readonly string[]): void {
    const { nowMs, ...rest } = input
    const isNew = !isDeepStrictEqual(rest, this.#planned)
    this.#planned = rest
    if (isNew) for (const ip of (rest.deadGroups.size > 0 ? this.#addresses : this.plans).keys()) this.#stale.add(ip)
    for (const ip of takeSetValues(this.#stale)) this.#plan(ip, input)

    const isWritten = this.table.keep(null, nowMs)
    if (this.table.head === undefined) {
      this.isProven = this.isCrowded = false
      this.#moved = []
      return
    }
    const findNode = (flow: Flow) => this.#findDeadNode(flow)
    if (isWritten) this.#kernel.forgetFlows("unanswered", (flow) => findNode(flow) !== undefined)
    if (givenUp.some((node) => isWritten || !this.#moved.includes(node)))
      this.#kernel.forgetFlows("udp", (flow) => givenUp.includes(findNode(flow) ?? ""))
    this.#moved = givenUp

    const counts = this.#kernel.readCounts()
    this.isProven ||= counts.ok && counts.value.seen > 0
    this.isCrowded ||= counts.ok && counts.value.crowded > 0
  }

  #plan(ip: Ip, input: AvoidanceInput): void {
    const address = this.#addresses.get(ip)
    const plan = address && planAvoidance(ip, address, this.plans.get(ip), input)
    setOrDelete(this.plans, ip, plan)
    this.table.set(ip, plan?.rules)
    // A Pod that has gone is avoided only for a while.
    if (plan?.pods.values().some(({ goneMs }) => goneMs !== undefined)) this.#stale.add(ip)
  }

  #findDeadNode({ address, protocol, port, target }: Flow): string | undefined {
    const plan = this.plans.get(address as Ip)
    const node = plan?.pods.get(target)?.node
    return node && plan.rules.ports.some((one) => one.protocol === protocol && one.port === port) ? node : undefined
  }
}
