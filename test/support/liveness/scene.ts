// The model of a segment for tests that write their faults out. Gossip says only what the test tells it to.
import type { LivenessEvent, SegmentConfig, SegmentMember } from "../../../cluster/liveness/state.ts"
import type { Heartbeat } from "../../../protocols/heartbeat/message.ts"
import type { Ip } from "../../../protocols/ip.ts"
import type { NeighborPacket } from "../../../supervision/simulator/switch.ts"
import { indexOf, Model, type ModelNode, type ModelOptions, nameOf } from "./model.ts"
import { faults } from "./pairs.ts"

export const address = "192.0.2.1" as Ip

export interface SceneOptions extends Partial<ModelOptions> {
  /** The candidates for `address`, best first. By default, node 0 leads, and all others follow in order. */
  readonly ranking?: readonly number[]
}

/** Something that a node has sent. Nodes are given by index. */
export interface Packet {
  readonly kind: Heartbeat["kind"] | NeighborPacket["type"] | "tcp" | "link-test"
  readonly from: number
  readonly to: number | undefined
  readonly atMs: number
  readonly isBroadcast?: boolean
  readonly message?: Heartbeat
}

type Pattern = Partial<Pick<Packet, "kind" | "from" | "to" | "isBroadcast">>
type Verdict = SegmentMember["state"] | "forgotten"

const matches = (pattern: Pattern, packet: Pattern): boolean =>
  (Object.keys(pattern) as (keyof Pattern)[]).every((key) => pattern[key] === packet[key])

/** Node 3 leads. Its standby, node 6, is not among its monitors, which are nodes 0 to 2. */
export const farStandby = { nodes: 8, ranking: [3, 6] }

/** Returns a segment of three nodes, unless told otherwise, whose first announcements are over. */
export const start = (options: SceneOptions = {}): Scene => new Scene(options).run(6000)

export class Scene extends Model {
  readonly sent: Packet[] = []
  readonly #views = this.nodes.map(() => ({ verdicts: new Map<string, Verdict>(), config: {} }))

  constructor({ nodes = 3, ranking = [...Array(nodes).keys()], ...options }: SceneOptions = {}) {
    super({ seed: 1, nodes, rankings: new Map([[address, ranking]]), ...options })
    this.tap = (node, frame, mac) => {
      if ("type" in frame)
        return this.#record(node, frame.type, this.byMac.get(mac ?? "")?.index, { isBroadcast: !mac })
      for (const message of frame)
        this.#record(node, message.kind, message.to ? indexOf(message.to) : undefined, { isBroadcast: !mac, message })
    }
    for (const node of this.nodes) {
      const [probePort, testLink] = [node.probePort.bind(node), node.testLink.bind(node)]
      node.probePort = (member) => {
        this.#record(node, "tcp", indexOf(member.name))
        probePort(member)
      }
      node.testLink = () => {
        this.#record(node, "link-test", undefined)
        return testLink()
      }
      node.configure = (config) => this.#applyView(node, config)
    }
  }

  /** The node to which a client with a cache sends its traffic. */
  get clientsOn(): number | undefined {
    return this.byMac.get(this.cache.get(address) ?? "")?.index
  }

  /** How often that has changed. */
  get moveCount(): number {
    return this.moves.get(address) ?? 0
  }

  /** For each node that answers a client without a cache, the node whose MAC is in the reply. */
  get replies(): (number | undefined)[] {
    return this.answering(address).map((index) => this.byMac.get(this.node(index).getReplyMac(address))?.index)
  }

  begin(fault: keyof typeof faults, ...indexes: readonly number[]): this {
    for (const index of indexes) faults[fault](this.node(index), true, this)
    return this
  }

  end(fault: keyof typeof faults, ...indexes: readonly number[]): this {
    for (const index of indexes) faults[fault](this.node(index), false, this)
    return this
  }

  /** Runs the model for this long with the fault. */
  suffer(forMs: number, fault: keyof typeof faults, ...indexes: readonly number[]): this {
    return this.begin(fault, ...indexes)
      .run(forMs)
      .end(fault, ...indexes)
  }

  /** From now on, exactly the heartbeats that match a pattern are lost. */
  lose(...patterns: readonly Pattern[]): this {
    this.loses = ({ kind, from }, to) =>
      patterns.some((each) => matches(each, { kind, from: indexOf(from), to: to.index }))
    return this
  }

  /** Tells the `listeners`, or all other nodes, what gossip says about a node. `held` is its hold-down. */
  gossip(verdict: Verdict | "held", index: number, ...listeners: readonly number[]): this {
    for (const node of this.nodes) {
      if (listeners.length > 0 ? !listeners.includes(node.index) : node.index === index && verdict !== "held") continue
      if (verdict === "held") node.held.add(index)
      else {
        node.dead[verdict === "alive" ? "delete" : "add"](index)
        this.#views[node.index]?.verdicts.set(nameOf(index), verdict)
      }
      node.elect()
    }
    return this
  }

  /** Says whether a host that is no speaker answers the node's link tests, on whatever side of a partition it is. */
  setGateway(index: number, isAnswering: boolean): this {
    const node = this.node(index)
    const testLink = node.testLink.bind(node)
    node.receivedMs = () => (isAnswering ? this.nowMs : -Infinity)
    node.testLink = () => testLink() && isAnswering
    return this
  }

  /** Gives a node another MAC, of which gossip knows nothing yet. */
  changeMac(index: number): this {
    const [node, byMac] = [this.node(index), this.byMac as Map<string, ModelNode>]
    byMac.delete(node.mac)
    byMac.set(Object.assign(node, { mac: "02:ff:00:00:00:01" }).mac, node)
    return this.set(index, {})
  }

  /** Changes a node's settings. */
  set(index: number, config: Partial<SegmentConfig>): this {
    Object.assign(this.#views[index]?.config ?? {}, config)
    this.node(index).elect()
    return this
  }

  /** Gives a node a heartbeat that another has sent before, as an attacker can. */
  replay(to: number, message: Heartbeat): this {
    this.node(to).run((segment) => segment.onHeartbeat(message))
    return this
  }

  /** Returns the latest such heartbeat. */
  findLast(pattern: Pattern): Heartbeat {
    const { message } = this.sent.findLast((packet) => matches(pattern, packet)) ?? {}
    if (message === undefined) throw new Error(`no heartbeat matches ${JSON.stringify(pattern)}`)
    return message
  }

  /** Returns such packets of the last `forMs`. */
  list(pattern: Pattern, forMs = Infinity): Packet[] {
    return this.sent.filter((packet) => packet.atMs > this.nowMs - forMs && matches(pattern, packet))
  }

  /** Runs the model, and counts such packets meanwhile. */
  count(forMs: number, pattern: Pattern): number {
    const before = this.list(pattern).length
    return this.run(forMs).list(pattern).length - before
  }

  /** Runs the model until a node has just sent such a packet. */
  runUntil(pattern: Pattern): this {
    for (let leftMs = 60_000; leftMs > 0; leftMs--) {
      const { length } = this.sent
      if (
        this.run(1)
          .sent.slice(length)
          .some((packet) => matches(pattern, packet))
      )
        return this
    }
    throw new Error(`no packet matches ${JSON.stringify(pattern)}`)
  }

  /** Runs the model until the clients move. Returns how long that took, or Infinity after 20 s. */
  timeMove(): number {
    const { nowMs, moveCount } = this
    while (this.moveCount === moveCount) if (this.run(1).nowMs > nowMs + 20_000) return Infinity
    return this.nowMs - nowMs
  }

  reported(kind: LivenessEvent["kind"]): Model["events"] {
    return this.events.filter((event) => event.kind === kind)
  }

  #record({ index }: ModelNode, kind: Packet["kind"], to: number | undefined, rest: Partial<Packet> = {}): void {
    this.sent.push({ kind, from: index, to, atMs: this.nowMs, ...rest })
  }

  #applyView({ index }: ModelNode, config: SegmentConfig): SegmentConfig {
    const view = this.#views[index]
    const members = config.members.flatMap((member) => {
      const state = view?.verdicts.get(member.name) ?? member.state
      return state === "forgotten" ? [] : { ...member, state }
    })
    return { ...config, members, ...view?.config }
  }
}

/** The part of ava's context that `between` needs. */
interface Assertions {
  true(actual: boolean, message: string): unknown
}

export function between(t: Assertions, actual: number, min: number, max: number): void {
  t.true(actual >= min && actual <= max, `${actual} is not between ${min} and ${max}`)
}
