import { livenessSettings } from "../../cluster/liveness/settings.ts"
import {
  type Answering,
  answering,
  type Claim,
  type Desired,
  type Effect,
  type Event,
  type Happening,
  initialState,
  type LivenessCounts,
  type NodesHeard,
  type State as MachineState,
} from "../../cluster/liveness/state.ts"
import { step } from "../../cluster/liveness/step.ts"
import { type Unheard, unheardOn } from "../../cluster/liveness/unheard.ts"
import type { Verified, Verify } from "../../cluster/messages.ts"
import { formatMac, sameBytes } from "../../protocols/ethernet/mac.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { Cancel, NetworkInterface } from "../../supervision/environment.ts"
import { ClaimSockets } from "./claim-sockets.ts"
import { logHappening } from "./log-happening.ts"
import type { Layer2Happened } from "./messages.ts"
import { isNews, minus, noLivenessCounts, sameAnswering } from "./wire.ts"

export interface WatchConfig {
  readonly parent: ActorRef<WatchSays>
  readonly reporter: ActorRef<WatchReports>
  /** Returns true for the MAC of any interface of this node. */
  readonly isOwnMac: (mac: string) => boolean
}

/** What the actor above all interfaces is told. */
export type WatchReports = Layer2Happened | WatchCounted | NodesHeardHere

/** What its interface is told. */
export type WatchSays =
  /**
   * Where the answers of this node differ from the table. Sent as the answer to a `desired` of that generation, and
   * whenever it changes.
   */
  | { readonly kind: "wire"; readonly generation: number; readonly wire: Answering }
  | { readonly kind: "announce"; readonly ip: Ip; readonly how: "burst" | "once" }

export interface WatchCounted {
  readonly kind: "wire-counted"
  readonly name: string
  /** Since the last time. */
  readonly counts: LivenessCounts
  readonly wire: Answering
  readonly unheard: Unheard
  /** Frames that no honest host would have sent, since the last time. */
  readonly dropped: ReadonlyMap<string, number>
}

/** Replaces what was said before of this interface. */
export interface NodesHeardHere {
  readonly kind: "nodes-heard-here"
  readonly name: string
  readonly nodes: NodesHeard
}

export interface WatchDesired {
  readonly kind: "desired"
  readonly generation: number
  readonly link: NetworkInterface
  readonly arp: boolean
  readonly ndp: boolean
  readonly desired: Desired
  /** Present if `desired.addresses` lists only new and changed addresses. Absent if it lists all. */
  readonly removed?: readonly Ip[]
  /** Absent: nobody is in doubt, so there is nothing to ask. */
  readonly gossip?: ActorRef<Verify>
  /** What the interface did before this actor started. */
  readonly adopt: Answering
}
export type WatchMessage =
  | WatchDesired
  | Verified
  | { readonly kind: "count" }
  | { readonly kind: "say" }
  | { readonly kind: "tell" }
  | { readonly kind: "failed"; readonly error: Error }

type Self = Context<WatchMessage>

const roundingMs = 0.001
const countSoonMs = 200
const countEveryMs = 10_000
const namesCounted = "count-soon"
const newsAtOnce = 64

/**
 * Watches, on one interface, the nodes that come before this one for an address, and what others claim. The state
 * machine in `cluster/liveness` takes all decisions; this class gives it sockets and a clock. It handles claims as
 * soon as all frames that have arrived are read, and before any timer. So an answer that has arrived is never missed.
 */
class Watch {
  readonly #config: WatchConfig
  readonly #context: Self
  #machine: MachineState
  #told: WatchDesired | undefined
  readonly #addresses = new Map<Ip, Desired["addresses"][number]>()
  #sleeping: Cancel | undefined
  #sockets: ClaimSockets | undefined
  #said: Answering | undefined
  /** Those under way. Node needs turns of its event loop for them and for their timeouts. */
  #connections = 0
  #saying = false
  #telling = false
  /** Claims that were read, and are not handled yet. */
  readonly #claims: Claim[] = []
  /** Log lines and Events that wait: the change that they are about is made first. */
  readonly #news: Happening[] = []
  #counted: LivenessCounts = noLivenessCounts
  #countDue = false
  #ended = false
  /** Since they were told last. */
  #dropped = new Map<string, number>()

  constructor(config: WatchConfig, context: Self) {
    this.#config = config
    this.#context = context
    const { clock } = context.environment
    this.#machine = initialState({ ...livenessSettings, sharedClockMs: clock.wallMs() - clock.monotonicMs() })
  }

  desire(told: WatchDesired): void {
    const { link, arp, ndp } = told
    const before = this.#told
    const fits =
      before !== undefined &&
      before.link.index === link.index &&
      sameBytes(before.link.mac, link.mac) &&
      before.arp === arp &&
      before.ndp === ndp
    this.#told = told
    // An earlier life may have said something else.
    if (before === undefined) this.#tellNodes(this.#machine.nodes)
    if (!fits || this.#sockets?.open !== true) this.#openSockets(told)
    else this.#sockets.link = link
    if (told.removed === undefined) this.#addresses.clear()
    for (const ip of told.removed ?? []) this.#addresses.delete(ip)
    for (const watched of told.desired.addresses) this.#addresses.set(watched.ip, watched)
    this.happen({
      kind: "desired",
      desired: { ...told.desired, addresses: [...this.#addresses.values()] },
      adopt: told.adopt,
    })
    this.#say(told.generation)
  }

  happen(event: Event): void {
    // A connection may end later than this actor. It must not set a timer that nobody would ever stop.
    if (this.#ended) return
    const { environment } = this.#context
    const [machine, effects] = step(this.#machine, event, environment.clock.monotonicMs())
    const { dueMs, counts } = this.#machine
    this.#machine = machine
    for (const effect of effects) this.#perform(effect)
    this.#tellSoon()
    if (machine.dueMs !== dueMs || event.kind === "tick") this.#wake()
    if (machine.counts !== counts && isNews(machine.counts, this.#counted)) this.#countSoon()
  }

  /** A timer that is set stays as it is. The probes that go on meanwhile must not postpone it. */
  #countSoon(): void {
    if (this.#countDue) return
    this.#countDue = true
    this.#context.timers.set(namesCounted, countSoonMs, { kind: "count" })
  }

  count(): void {
    this.#countDue = false
    const { counts } = this.#machine
    const name = this.#told?.link.name
    if (name === undefined) return
    const since = minus(counts, this.#counted)
    this.#counted = counts
    const dropped = this.#dropped
    this.#dropped = new Map()
    this.#context.send(this.#config.reporter, {
      kind: "wire-counted",
      name,
      counts: since,
      wire: this.#wire(),
      unheard: unheardOn(this.#machine, this.#context.environment.clock.monotonicMs()),
      dropped,
    })
  }

  stop(): void {
    this.#ended = true
    this.#sleeping?.()
    this.#sockets?.close()
    for (const happening of this.#news.splice(0)) this.#tell(happening)
    this.#tellNodes({ heard: [], silent: [] })
    this.count()
  }

  #wire(): Answering {
    return answering(this.#machine)
  }

  /**
   * A timer of its own, not a message: it fires twenty times a second, and each message would cost a turn of the event
   * loop.
   */
  #wake(): void {
    const { environment } = this.#context
    const { dueMs } = this.#machine
    this.#sleeping?.()
    this.#sleeping = undefined
    if (dueMs === Number.POSITIVE_INFINITY) return
    // A difference may be rounded down, and then nothing would be due when the timer fires.
    const waitMs = Math.max(0, dueMs - environment.clock.monotonicMs()) + roundingMs
    this.#sleeping = environment.timers.after(waitMs, () => {
      this.#orCrash(() => this.happen({ kind: "tick" }))
      return this.#connections === 0 ? "settled" : undefined
    })
  }

  /** An error in such a timer is a crash of this actor, as an error in a message is. */
  #orCrash(work: () => void): void {
    try {
      work()
    } catch (error) {
      const { self } = this.#context
      this.#context.send(self, { kind: "failed", error: error instanceof Error ? error : new Error(String(error)) })
    }
  }

  #openSockets({ link, arp, ndp }: WatchDesired): void {
    this.#sockets?.close()
    const { environment, log } = this.#context
    this.#sockets = new ClaimSockets(link, { arp, ndp }, environment.packets, log, {
      heard: (ip, mac, gratuitous) => this.#heard(ip, mac, gratuitous),
      allHeard: () => this.#orCrash(() => this.#allHeard()),
      dropped: (reason) => {
        this.#dropped.set(reason, (this.#dropped.get(reason) ?? 0) + 1)
        if (this.#dropped.get(reason) === 1) this.#countSoon()
      },
    })
  }

  /** Most of what is heard on a segment is about addresses that do not concern this node. */
  #heard(ip: Ip, mac: Uint8Array, gratuitous: boolean): void {
    const { addresses, byAddress } = this.#machine
    if ((addresses.has(ip) || byAddress.has(ip)) && !this.#config.isOwnMac(formatMac(mac)))
      this.#claims.push({ kind: "heard", ip, mac: formatMac(mac), gratuitous })
  }

  #allHeard(): void {
    const claims = this.#claims.splice(0)
    if (claims.length > 0) this.happen({ kind: "all-heard", claims })
  }

  #perform(effect: Effect): void {
    const { self } = this.#context
    switch (effect.kind) {
      case "probe":
        return this.#sockets?.ask(effect.ip, effect.to)
      case "ask-kernel":
        return this.#sockets?.ask(effect.address, effect.to)
      case "connect":
        return this.#connect(effect.name, effect.address, effect.port)
      case "verify": {
        const { name, at, timeoutMs } = effect
        const gossip = this.#told?.gossip
        if (gossip !== undefined) this.#context.send(gossip, { kind: "verify", name, at, timeoutMs, replyTo: self })
        return
      }
      case "answering-changed":
        // A leader that is back claims its addresses one by one. This node reports them together.
        if (this.#said === undefined || this.#saying) return
        this.#saying = true
        return this.#context.send(self, { kind: "say" })
      case "announce":
        return this.#context.send(this.#config.parent, effect)
      case "nodes-heard":
        return this.#tellNodes(effect.nodes)
      case "happened":
        return void this.#news.push(effect.happening)
      default:
        return effect satisfies never
    }
  }

  sayChanged(): void {
    this.#saying = false
    if (this.#said === undefined || sameAnswering(this.#said, this.#wire())) return
    this.#say(this.#told?.generation ?? 0)
    this.#countSoon()
  }

  /** A few at a time, so that a thousand log lines do not delay the work itself. */
  tellSome(): void {
    for (const happening of this.#news.splice(0, newsAtOnce)) this.#tell(happening)
    this.#telling = false
    this.#tellSoon()
  }

  #tellSoon(): void {
    if (this.#telling || this.#news.length === 0) return
    this.#telling = true
    this.#context.send(this.#context.self, { kind: "tell" })
  }

  #say(generation: number): void {
    this.#said = this.#wire()
    this.#context.send(this.#config.parent, { kind: "wire", generation, wire: this.#said })
  }

  /** Opened or refused is all we want to know; not a byte is sent. */
  #connect(name: string, address: string, port: number): void {
    const said = (outcome: "accepts" | "refused" | "no-answer") => this.happen({ kind: "connected", name, outcome })
    const timeoutMs = livenessSettings.connectWithinMs
    this.#connections++
    let opened = false
    const connection = this.#context.environment.network.connectTcp(
      { address, port, timeoutMs },
      {
        opened: () => {
          opened = true
          connection.destroy()
          said("accepts")
        },
        data: () => undefined,
        closed: (error) => {
          this.#connections--
          if (!opened) said(error?.code === "ECONNREFUSED" ? "refused" : "no-answer")
        },
      },
    )
  }

  #tellNodes(nodes: NodesHeard): void {
    const name = this.#told?.link.name
    if (name !== undefined) this.#context.send(this.#config.reporter, { kind: "nodes-heard-here", name, nodes })
  }

  #tell(happening: Happening): void {
    const link = this.#told?.link
    if (link === undefined) return
    const mac = formatMac(link.mac)
    logHappening(happening, { interface: link.name, ownMAC: mac }, this.#context.log)
    if (happening.what === "paused") return
    const atMs = this.#context.environment.clock.wallMs()
    this.#context.send(this.#config.reporter, { kind: "layer2-happened", atMs, interface: link.name, mac, happening })
  }
}

export const watchActor: Actor<WatchConfig, Watch, WatchMessage> = {
  kind: "watch",
  start(config, context) {
    context.timers.every("count", countEveryMs, { kind: "count" })
    return new Watch(config, context)
  },
  receive(watch, message) {
    switch (message.kind) {
      case "desired":
        watch.desire(message)
        break
      case "verified":
        watch.happen({ kind: "verified", name: message.name, outcome: message.outcome })
        break
      case "count":
        watch.count()
        break
      case "say":
        watch.sayChanged()
        break
      case "tell":
        watch.tellSome()
        break
      case "failed":
        throw message.error
      default:
        return message satisfies never
    }
    return watch
  },
  stop: (watch) => watch.stop(),
}
