// Runs a random scenario twice, with heartbeats and with gossip alone, and compares what the clients experience.
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { Ip } from "../../../protocols/ip.ts"
import { Model, type ModelNode, type ModelOptions, randomFrom } from "./model.ts"

const setProcess = (node: ModelNode, isRunning: boolean) => {
  node.isRunning = isRunning
  if (isRunning) node.start()
  else node.stop()
}

/** Each function starts or ends a fault of one node. */
const faults = {
  crash: (node, isOn) => setProcess(node, !isOn),
  "power-off"(node, isOn) {
    node.isPowered = !isOn
    setProcess(node, !isOn)
  },
  pause: (node, isOn) => node.setPaused(isOn),
  "gap-with-carrier": (node, isOn) => void (node.canSend = node.canReceive = !isOn),
  "link-down"(node, isOn) {
    node.canSend = node.canReceive = !isOn
    if (isOn) node.stop()
    else node.start()
  },
  "cannot-send": (node, isOn) => void (node.canSend = !isOn),
  "cannot-receive": (node, isOn) => void (node.canReceive = !isOn),
  partition: (node, isOn) => void (node.side = Number(isOn)),
  "gossip-blocked": (node, isOn) => void (node.blocksGossip = isOn),
  "heartbeats-blocked": (node, isOn) => void (node.blocksHeartbeats = isOn),
} satisfies Record<string, (node: ModelNode, isOn: boolean) => void>

interface Fault {
  readonly kind: keyof typeof faults
  readonly node: number
  readonly atMs: number
  readonly forMs: number
}

export interface Scenario extends ModelOptions {
  readonly faults: readonly Fault[]
}

const stepMs = 20
/** The first announcements are over by then. */
const firstFaultMs = 5000
const settleMs = 7000
/** Heartbeats may prolong an outage by at most this much. */
const toleranceMs = 500

/** Returns 2 to 6 speakers, 1 to 4 addresses and 1 to 3 faults. Faults of different nodes may overlap. */
export function scenarioOf(seed: number): Scenario {
  const random = randomFrom(-seed)
  const pick = <T>(...choices: readonly T[]) => choices[Math.floor(random() * choices.length)] as T
  const steps = (minMs: number, maxMs: number) => Math.round((minMs + random() * (maxMs - minMs)) / stepMs) * stepMs
  const nodes = pick(2, 3, 3, 3, 3, 4, 4, 6)
  const all = Array.from({ length: nodes + pick(0, 0, 20) }, (_, index) => index)
  const shuffle = () => all.map((index) => ({ index, key: random() })).sort((a, b) => a.key - b.key)
  const rankings = new Map<Ip, readonly number[]>()
  for (let i = pick(1, 2, 4); i > 0; i--)
    rankings.set(
      pick(`192.0.2.${i}`, `2001:db8::${i}`) as Ip,
      shuffle().map(({ index }) => index),
    )
  const list: Fault[] = []
  for (let i = pick(1, 2, 3), atMs = firstFaultMs + steps(0, 500); i > 0; i--, atMs += steps(0, 5000)) {
    const node = Math.floor(random() * nodes)
    const last = list.findLast((fault) => fault.node === node)
    const forMs = pick(steps(100, 400), steps(300, 1500), steps(1500, 5000), steps(8000, 12_000))
    const kind = pick(...(Object.keys(faults) as Fault["kind"][]))
    list.push({ kind, node, atMs: Math.max(atMs, last === undefined ? 0 : last.atMs + last.forMs + stepMs), forMs })
  }
  return omitUndefined({
    seed,
    nodes,
    rankings,
    faults: list,
    hasManagementNetwork: pick(false, false, true),
    loss: pick(0, 0, 0, 0.02, 0.05),
    delayMs: pick<ModelOptions["delayMs"]>(undefined, undefined, undefined, undefined, [2, 10], [100, 200]),
    switch: omitUndefined({
      answers: pick(undefined, undefined, "suppression" as const, "proxy" as const),
      maxPacketsPerSecond: pick(undefined, undefined, 15),
    }),
  })
}

/**
 * Returns a function that advances a model of gossip by one step. A node is declared dead after 5 to 8 s without contact, and
 * alive 0.2 to 2 s after contact is back. The times depend only on the seed, so both runs get the same verdicts.
 */
function gossipOf(model: Model): () => void {
  const random = randomFrom(model.options.seed + 0x5eed_0000)
  const views = model.nodes.flatMap((peer) => {
    const [deadMs, aliveMs] = [5000 + 2600 * random(), 200 + 1400 * random()]
    const others = model.nodes.filter((node) => node !== peer)
    return others.map((node) => ({ node, peer, deadMs, aliveMs, lagMs: 400 * random(), wrongForMs: 0 }))
  })
  return () => {
    for (const view of views) {
      const { node, peer } = view
      if (!node.isRunning || node.isPaused) continue
      const hasContact = peer.isRunning && !peer.isPaused && model.routes(node, peer) && model.routes(peer, node)
      view.wrongForMs = hasContact === node.dead.has(peer.index) ? view.wrongForMs + stepMs : 0
      if (view.wrongForMs < (hasContact ? view.aliveMs : view.deadMs) + view.lagMs) continue
      view.wrongForMs = 0
      if (hasContact) node.dead.delete(peer.index)
      else node.dead.add(peer.index)
      node.elect()
    }
  }
}

/** Returns true if the node serves the address after a take-over, or is the only one to serve it during a split brain. */
function isChosenByHeartbeats(model: Model, index: number, ip: Ip): boolean {
  const node = model.node(index)
  const hasYielded = model.nodes.some(({ segment }) => segment?.answering.yielded.has(ip))
  return node.segment?.answering.taken.has(ip) === true || (hasYielded && node.answers(ip))
}

/** Returns the total outage of each address, for a router with a neighbour cache and for clients that have no entry yet. */
export function runScenario(scenario: Scenario, liveness: boolean) {
  const model = new Model({ ...scenario, liveness })
  const advanceGossip = gossipOf(model)
  const outages = [...scenario.rankings.keys()].map((ip) => ({ ip, cached: 0, uncached: 0, hasSecondFailure: false }))
  const endMs = Math.max(...scenario.faults.map(({ atMs, forMs }) => atMs + forMs)) + settleMs
  for (model.run(firstFaultMs); model.nowMs < endMs; model.run(stepMs)) {
    for (const { kind, node, atMs, forMs } of scenario.faults) {
      const isStart = model.nowMs === atMs
      if (isStart)
        for (const outage of outages) outage.hasSecondFailure ||= isChosenByHeartbeats(model, node, outage.ip)
      if (isStart || model.nowMs === atMs + forMs) faults[kind](model.node(node), isStart)
    }
    advanceGossip()
    for (const outage of outages) {
      const { ip } = outage
      const fromSwitch = model.switch.replyFor(ip)
      const isResolved =
        fromSwitch === undefined ? model.nodes.some((node) => node.answersClients(ip)) : model.serves(ip, fromSwitch)
      if (!isResolved) outage.uncached += stepMs
      if (!model.serves(ip, model.cache.get(ip))) outage.cached += stepMs
    }
  }
  return { model, outages }
}

/**
 * Returns the violations of one seed, and the sum of all outages with heartbeats and with gossip alone. Longer outages are
 * listed in `secondFailures` instead if a later fault hit the very node that heartbeats had chosen.
 */
export function comparePair(scenario: Scenario) {
  const [{ model, outages }, baseline] = [runScenario(scenario, true), runScenario(scenario, false)]
  const result = { violations: [] as string[], secondFailures: [] as string[], outageMs: 0, baselineMs: 0 }
  for (const [i, outage] of outages.entries()) {
    const { ip } = outage
    for (const client of ["cached", "uncached"] as const) {
      const baselineMs = baseline.outages[i]?.[client] ?? 0
      result.outageMs += outage[client]
      result.baselineMs += baselineMs
      if (outage[client] > baselineMs + toleranceMs)
        result[outage.hasSecondFailure ? "secondFailures" : "violations"].push(
          `${ip}, ${client}: out for ${outage[client]} ms, with gossip alone ${baselineMs} ms`,
        )
    }
    const owner = model.node(scenario.rankings.get(ip)?.find((index) => index < scenario.nodes) ?? 0)
    const macs = [model.cache.get(ip), model.switch.destinationOf(ip, model.switch.replyFor(ip)) ?? owner.mac]
    if (model.answering(ip).join() !== String(owner.index))
      result.violations.push(`${ip}: nodes [${model.answering(ip).join()}] answer, the owner is ${owner.index}`)
    if (macs.some((mac) => mac !== owner.mac)) result.violations.push(`${ip}: a cache does not point to the owner`)
  }
  return result
}

export function describeScenario({ rankings, faults: list, ...network }: Scenario): string {
  const orders = [...rankings].map(([ip, order]) => `${ip} [${order.filter((index) => index < network.nodes).join()}]`)
  const times = list.map(({ kind, node, atMs, forMs }) => `${kind} of ${node} from ${atMs} to ${atMs + forMs}`)
  return [JSON.stringify(network), orders.join(" "), times.join("; ")].join("\n  ")
}
