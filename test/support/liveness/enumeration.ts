// Enumerates which traffic passes to and from one node, and checks what must hold under each such filter.
import { defaultDetectionMs } from "../../../cluster/liveness/settings.ts"
import type { Ip } from "../../../protocols/ip.ts"
import { Model, type Traffic } from "./model.ts"
import { gossipOf, setProcess, stepMs } from "./pairs.ts"

export interface Filter {
  readonly nodes: number
  /** The node behind the filter, by its rank in the election. */
  readonly node: number
  readonly in: readonly Traffic[]
  readonly out: readonly Traffic[]
}

const address = "192.0.2.1" as Ip
/** Shorter than the default, to save time. Gossip still declares a speaker dead within it. */
const restartMs = 10_000
const quietMs = 5000

/** Lists every combination of dropped traffic. TCP needs both directions, so one stands for both. */
export function* listFilters(nodes: number, node: number): Generator<Filter> {
  const kinds = ["heartbeats", "arp", "gossip", "tcp"] as const
  const select = (mask: number) => kinds.filter((_, bit) => (mask & (1 << bit)) !== 0)
  for (let inward = 0; inward < 16; inward++)
    for (let outward = 0; outward < 8; outward++) yield { nodes, node, in: select(inward), out: select(outward) }
}

/** Sets the filter, then pauses and restarts each of `victims`. Returns the properties that do not hold. */
export function checkFilter(filter: Filter, victims: readonly number[]): readonly string[] {
  const { nodes } = filter
  const model = new Model({ seed: 1, nodes, restartMs, rankings: new Map([[address, [0, 1, 2]]]) })
  const advanceGossip = gossipOf(model)
  const run = (forMs: number) => {
    for (const endMs = model.nowMs + forMs; model.nowMs < endMs; model.run(stepMs)) advanceGossip()
  }

  let announcedMs = 0
  model.tap = (_, frame) => void ("type" in frame && frame.type === "announcement" && (announcedMs = model.nowMs))
  const violations: string[] = []
  const passes = (kind: Traffic) => !filter.in.includes(kind) && !filter.out.includes(kind)

  /** Runs until nothing changes any more, and returns the nodes that answer. */
  const settle = (after: string) => {
    const limitMs = model.nowMs + 120_000
    run(restartMs + quietMs)
    const isBusy = () => model.nowMs - announcedMs < quietMs || model.nodes.some(({ held }) => held.size > 0)
    while (isBusy() && model.nowMs < limitMs) run(1000)
    const answering = model.answering(address)
    const last = model.byMac.get(model.cache.get(address) ?? "")?.index ?? -1
    if (isBusy()) violations.push(`${after}: the announcements do not end`)
    if (!answering.includes(last) && (passes("arp") || after === "at first"))
      violations.push(`${after}: ${last} announced last, but [${answering.join()}] answer`)
    if (passes("arp") && passes("gossip") && answering.length !== 1)
      violations.push(`${after}: [${answering.join()}] answer`)
    return answering.join()
  }

  run(2000)
  for (const direction of ["in", "out"] as const)
    for (const kind of filter[direction]) model.node(filter.node).drops[direction].add(kind)
  const steady = settle("at first")

  for (const victim of victims.map((index) => model.node(index))) {
    const moves = model.moves.get(address)
    // Two nodes that both answer, and whose ARP is filtered, take the clients with each reminder, also without a pause.
    const isSplit = !passes("arp") && model.answering(address).length > 1
    const freeze = (isFrozen: boolean) => {
      victim.canSend = victim.canReceive = !isFrozen
      victim.setPaused(isFrozen)
    }
    freeze(true)
    run(defaultDetectionMs - 2 * stepMs)
    freeze(false)
    run(quietMs)
    if (!isSplit && model.moves.get(address) !== moves) violations.push(`a pause of ${victim.index} moves the address`)

    setProcess(victim, false)
    run(2000)
    setProcess(victim, true)
    const after = settle(`after a restart of ${victim.index}`)
    // Two nodes that cannot hear each other's claims both answer, as with gossip alone.
    // Without gossip, the clients stay with a node that has taken over, which spares them the move back.
    const isAsBefore = passes("gossip") ? after === steady : after.split(",").length === steady.split(",").length
    if ((!isAsBefore || after === "") && passes("arp"))
      violations.push(`[${steady}] answered before a restart of ${victim.index}, and [${after}] afterwards`)
  }
  return violations
}
