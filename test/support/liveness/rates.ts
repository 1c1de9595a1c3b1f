// Packet rates on the model of a segment.
import type { Ip } from "../../../protocols/ip.ts"
import { Model, type ModelOptions, peakPerSecond, randomFrom } from "./model.ts"

/** The most packets that any node has sent within any second. */
export interface Rates {
  readonly heartbeats: number
  /** The heartbeats that were broadcasts. */
  readonly broadcasts: number
  /** ARP and NDP, without announcements. */
  readonly arp: number
}

/** Returns a model in which the nodes lead equal shares of the addresses, each with up to 15 random standby nodes. */
export function modelWithAddresses(nodes: number, addresses: number, options: Partial<ModelOptions> = {}): Model {
  const random = randomFrom(nodes)
  const rankings = new Map<Ip, readonly number[]>()
  for (let i = 0; i < addresses; i++) {
    const ranking = new Set([i % nodes])
    while (ranking.size < Math.min(nodes, 16)) ranking.add(Math.floor(random() * nodes))
    rankings.set(`10.1.${i >> 8}.${i & 255}` as Ip, [...ranking])
  }
  return new Model({ seed: 1, nodes, rankings, ...options })
}

/** Returns the peak rates while `work` runs the model. */
export function measureRates(model: Model, work: () => void): Rates {
  const sent = model.nodes.map((): Record<keyof Rates, number[]> => ({ heartbeats: [], broadcasts: [], arp: [] }))
  model.tap = ({ index }, frame, to) => {
    const times = sent[index]
    if ("type" in frame) return void (frame.type !== "announcement" && times?.arp.push(model.nowMs))
    times?.heartbeats.push(model.nowMs)
    if (to === undefined) times?.broadcasts.push(model.nowMs)
  }
  work()
  model.tap = undefined
  const peak = (kind: keyof Rates) => Math.max(...sent.map((times) => peakPerSecond(times[kind])))
  return { heartbeats: peak("heartbeats"), broadcasts: peak("broadcasts"), arp: peak("arp") }
}
