import { parseIp } from "../../../../protocols/ip.ts"
import type { GossipUdpMessage, PushPullNode, GossipTcpMessage } from "../../../../protocols/memberlist/message.ts"
import { memberlistVersionBytes } from "../../../../protocols/memberlist/numbers.ts"
import { decodePacket } from "../../../../protocols/memberlist/packet.ts"
import { swimProfiles, type SwimSettings } from "../../../../cluster/swim/settings.ts"
import {
  type SwimEffect,
  type SwimEvent,
  initialSwimState,
  type SwimNode,
  type SwimState,
} from "../../../../cluster/swim/state.ts"
import { stepSwim } from "../../../../cluster/swim/step.ts"
import { fixedRandom } from "../../../support/gossip/random.ts"

const loopback = parseIp("10.0.0.1")
if (!loopback) throw new Error("an address")

/** Drives one state machine step by step, and records its effects. */
export class Harness {
  state: SwimState
  nowMs = 0
  effects: readonly SwimEffect[] = []
  readonly #random = fixedRandom(42)

  constructor(settings: Partial<SwimSettings> = {}, overheadBytes = 0) {
    const advertise = { address: loopback as NonNullable<typeof loopback>, port: 7946 }
    const config = { name: "self", advertise, settings: { ...swimProfiles.lan, ...settings }, overheadBytes }
    this.state = initialSwimState(config)
    this.put({ kind: "start" })
  }

  put(event: SwimEvent): this {
    ;[this.state, this.effects] = stepSwim(this.state, event, this.nowMs, this.#random)
    return this
  }
  timer(timer: string): this {
    return this.put({ kind: "timer", timer })
  }
  receive(message: GossipUdpMessage, from = { address: "10.0.0.99", port: 7946 }): this {
    return this.put({ kind: "packet", messages: [message], from })
  }
  request(message: GossipTcpMessage): this {
    return this.put({ kind: "request", exchange: "in/1", message })
  }
  after(ms: number): this {
    this.nowMs += ms
    return this
  }
  /** Adds members that are alive at incarnation 1, each at 10.0.0.n, and clears their queued broadcasts. */
  with(...names: readonly string[]): this {
    for (const name of names) this.receive(aliveAt(name, 1))
    return this.quiet()
  }
  quiet(): this {
    this.state = { ...this.state, queue: [] }
    return this
  }
  change(name: string, changes: Partial<SwimNode>): this {
    const node = this.node(name)
    this.state = { ...this.state, nodes: new Map([...this.state.nodes, [name, { ...node, ...changes }]]) }
    return this
  }

  node(name: string): SwimNode {
    const node = this.state.nodes.get(name)
    if (!node) throw new Error(`no node ${name}`)
    return node
  }
  of<K extends SwimEffect["kind"]>(kind: K): Extract<SwimEffect, { kind: K }>[] {
    return this.effects.filter((effect): effect is Extract<SwimEffect, { kind: K }> => effect.kind === kind)
  }
  /** Returns the sent messages, unwrapped, with their recipients. */
  sent(): { to: string; messages: readonly GossipUdpMessage[] }[] {
    return this.of("send").map(({ to, payload }) => {
      const packet = decodePacket(payload, { label: new Uint8Array(), keys: [] })
      if (!packet.ok) throw new Error(packet.error.kind)
      return { to: `${to.address}:${to.port}`, messages: packet.value.messages }
    })
  }
  timers(): Record<string, number> {
    return Object.fromEntries(this.of("set-timer").map(({ timer, afterMs }) => [timer, afterMs]))
  }
  cancelled(): string[] {
    return this.of("cancel-timer").map(({ timer }) => timer)
  }
}

/** a is at 10.0.0.10, b at 10.0.0.11, and so on. */
const hostOf = (name: string): number => 10 + name.charCodeAt(0) - "a".charCodeAt(0)
export const addrOf = (name: string): Uint8Array => Uint8Array.of(10, 0, 0, hostOf(name))
export const at = (name: string): string => `10.0.0.${hostOf(name)}:7946`

export function aliveAt(node: string, incarnation: number): GossipUdpMessage {
  return {
    kind: "alive",
    node,
    incarnation,
    addr: addrOf(node),
    port: 7946,
    meta: undefined,
    vsn: memberlistVersionBytes,
  }
}

export function tableEntry(name: string, state = 0, incarnation = 1): PushPullNode {
  return {
    name,
    addr: addrOf(name),
    port: 7946,
    meta: undefined,
    incarnation,
    state,
    vsn: memberlistVersionBytes,
  }
}
