import type { MembersHeader, Member, MembersUpdate } from "../../cluster/messages.ts"
import { getDetectionMs, type NodeWatchSchedule } from "../../cluster/node-watch/watch.ts"
import type { SynProbe, Target } from "../../common/nat-tables.ts"
import { hasNotReadyTaint } from "../../config/node-taints.ts"
import type { ParsedNode } from "../../config/objects.ts"
import type { ServedAddress } from "../../decisions/nat/address.ts"
import { listQuestions, type Question, type Questions, selectQuestions } from "../../decisions/nat/questions.ts"
import { type Due, Suspect, tickMs } from "../../decisions/nat/suspect.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import { DesiredStateReplica } from "../../supervision/desired-state.ts"
import { servedTopic } from "../nat/messages.ts"
import { deadNodesTopic } from "./messages.ts"

export interface VerdictsDue {
  readonly kind: "verdicts-due"
}

/** What the verdicts read of the node watch. */
export interface WatchView {
  readonly watch: NodeWatchSchedule
  readonly nodes: ReadonlyMap<string, ParsedNode>
  /** True while this node's own link is in doubt. */
  readonly isFlapping: boolean
  /** Since when the watch has had the API server. Undefined while it has not. */
  readonly connectedMs: number | undefined
}

interface Ports {
  readonly self: string
  readonly context: Pick<ActorContext<VerdictsDue>, "timers" | "publish" | "read" | "environment">
  readonly sendSyn: (target: Target) => SynProbe | undefined
  /** Must lead to `onKernelAnswer` if the node answers. */
  readonly probe: (node: string) => void
  /** Starts a thorough round that includes the node. */
  readonly watch: (node: string) => void
}

interface Case {
  readonly suspect: Suspect
  readonly openedMs: number
  readonly hadSpeaker: boolean
  /** The ticks that had a question. */
  asked: number
}

/** If more nodes fail, the network is partitioned. The others wait their turn. */
const maxSuspects = 32
/** How long a Pod may take to accept. After a second, the kernel would repeat the SYN. */
const answerTicks = 3
/** A speaker leaves when its node shuts down, and the Pods stop soon after. But it may also have been removed for good. */
const leftTicks = 90_000 / tickMs
/** A silent node that Kubernetes has as Ready for this long is alive, behind a firewall that has closed the port. */
const confirmationMs = 120_000

/** Asks the Pods of suspect nodes, and publishes the verdicts of `decisions/nat/suspect.ts`. Without a sign, it sends nothing. */
export class Verdicts {
  readonly #ports: Ports
  readonly #members = new DesiredStateReplica<MembersHeader, string, Member>()
  readonly #cases = new Map<string, Case>()
  /** The nodes with a sign that the next tick has to look at. */
  readonly #signs = new Set<string>()
  /** The nodes whose speaker is gone, or that do not forward, and the tick at which that sign ends. Gossip forgets a member sooner. */
  readonly #givenUp = new Map<string, number>()
  /** The nodes that have lived while their kernel answered no probe, so that its silence proves nothing. */
  readonly #filtered = new Set<string>()
  #pending: { readonly probe: SynProbe; readonly onAccepted: () => void; readonly tick: number }[] = []
  #questions = new WeakMap<ServedAddress, Questions>()
  #ticks = 0
  #isTicking = false

  constructor(ports: Ports) {
    this.#ports = ports
  }

  /** Takes a sign that the node may have failed. */
  suspect(node: string): void {
    if (node === this.#ports.self) return
    this.#signs.add(node)
    if (!this.#isTicking) this.#ports.context.timers.set("verdicts", 0, { kind: "verdicts-due" })
    this.#isTicking = true
  }

  /** `isSpeaker` if its gossip port has accepted the probe. */
  onKernelAnswer(node: string, isSpeaker: boolean): void {
    this.#filtered.delete(node)
    if (isSpeaker && this.#isHealthy(node) && this.#cases.delete(node)) this.#publish()
  }

  /** Something has answered for the node, but not its kernel. */
  onFiltered(node: string): void {
    this.#filtered.add(node)
  }

  forget(node: string): void {
    for (const one of [this.#cases, this.#signs, this.#givenUp, this.#filtered]) one.delete(node)
    this.#publish()
  }

  onMembers({ update }: MembersUpdate): void {
    for (const [node, before] of this.#members.apply(update)) {
      const member = this.#members.entries.get(node)
      if (member === undefined || node === this.#ports.self) continue
      const isGivenUp = member.state === "dead" || (member.state !== "left" && isUnforwarding(member))
      const isNews = isGivenUp ? !this.#givenUp.has(node) : member.state !== "alive" && member.state !== before?.state
      if (isNews) this.suspect(node)
      if (isGivenUp) this.#givenUp.set(node, Number.POSITIVE_INFINITY)
      else if (member.state !== "left") this.#givenUp.delete(node)
      else if (isNews) this.#givenUp.set(node, this.#ticks + leftTicks)
    }
    this.#publish()
  }

  tick(view: WatchView): void {
    this.#ticks++
    this.#pending = this.#pending.filter(({ probe, onAccepted, tick }) => {
      const isAccepted = probe.isAccepted()
      if (isAccepted) onAccepted()
      if (!isAccepted && this.#ticks - tick < answerTicks) return true
      probe.close()
      return false
    })
    for (const [node, endTick] of this.#givenUp) if (endTick < this.#ticks) this.#givenUp.delete(node)
    const lasting = this.#listLasting(view)
    if (!view.isFlapping) this.#judge(view, lasting)
    this.#publish()

    this.#isTicking = this.#cases.size + this.#signs.size + lasting.size + this.#pending.length > 0
    if (this.#isTicking) this.#ports.context.timers.set("verdicts", tickMs, { kind: "verdicts-due" })
    else this.#questions = new WeakMap()
  }

  close(): void {
    for (const { probe } of this.#pending.splice(0)) probe.close()
  }

  /** Returns the nodes whose sign has not ended. Once a node is not ready, Kubernetes takes over. */
  #listLasting({ watch, nodes }: WatchView): ReadonlySet<string> {
    const silent = watch.silentSinceMs.keys().filter((node) => !watch.responsive.has(node))
    const isReady = (node: ParsedNode | undefined) => node !== undefined && !hasNotReadyTaint(node)
    return new Set([...silent, ...this.#givenUp.keys()].filter((node) => isReady(nodes.get(node))))
  }

  #judge(view: WatchView, lasting: ReadonlySet<string>): void {
    const { watch, nodes } = view
    const nowMs = this.#ports.context.environment.clock.monotonicMs()
    const named = new Set([...this.#cases.keys(), ...this.#signs, ...lasting])
    const questions = this.#collectQuestions(named)
    for (const node of named) {
      const hadSpeaker = this.#members.entries.get(node)?.nodeMeta !== undefined
      if (!this.#cases.has(node) && questions.has(node) && this.#cases.size < maxSuspects)
        this.#cases.set(node, { suspect: new Suspect(), openedMs: nowMs, hadSpeaker, asked: 0 })
      if (this.#signs.delete(node)) this.#cases.get(node)?.suspect.reopen()
    }

    for (const [node, one] of this.#cases) {
      const parsed = nodes.get(node)
      const isTainted = parsed !== undefined && hasNotReadyTaint(parsed)
      const isOverdue = !isTainted && nowMs - Math.max(one.openedMs, view.connectedMs ?? nowMs) >= confirmationMs
      if (isOverdue && watch.provenSilent.has(node)) this.#filtered.add(node)
      const groups = questions.get(node) ?? new Map<string, readonly Question[]>()
      const due = one.suspect.tick({
        groups: groups.keys(),
        detectionMs: getDetectionMs(watch, node),
        isSilent: watch.provenSilent.has(node) && !watch.responsive.has(node) && !this.#filtered.has(node),
        isAwaited: isTainted || (one.hadSpeaker && !isOverdue),
      })
      const isHealthy = this.#isHealthy(node)
      if (
        one.suspect.isEmpty ||
        (one.suspect.isCleared && !lasting.has(node)) ||
        (isHealthy && watch.responsive.has(node))
      ) {
        this.#cases.delete(node)
        continue
      }
      for (const next of due) this.#ask(node, one.suspect, next, groups.get(next.name) ?? [])
      if (due.length === 0) continue
      // Where no control accepts, the kernel decides. Only a node's monitors probe it by themselves.
      if (++one.asked === 2 && due.some(({ needsControl }) => needsControl)) this.#ports.watch(node)
      if (isHealthy && one.suspect.dead.length > 0) this.#ports.probe(node)
    }
  }

  #ask(node: string, suspect: Suspect, due: Due, questions: readonly Question[]): void {
    const { self, sendSyn } = this.#ports
    const member = this.#members.entries.get(node)
    // No NetworkPolicy keeps a node from its own Pods, so they are a control only for a node that admits its fault.
    const isControl = (other: string) =>
      other === self ? member !== undefined && isUnforwarding(member) : !this.#cases.has(other)
    const send = (to: Target | undefined, onAccepted: () => void) => {
      const probe = to && sendSyn(to)
      if (probe !== undefined) this.#pending.push({ probe, onAccepted, tick: this.#ticks })
    }
    for (const { turn, target, control } of selectQuestions(questions, due, isControl)) {
      send(target, () => suspect.onAccepted(due.name, turn))
      if (due.needsControl) send(control, () => suspect.onControlAccepted(due.name))
    }
  }

  /** The Services are read only now, so that a healthy cluster has no work with them. */
  #collectQuestions(nodes: ReadonlySet<string>): Questions {
    const { header, entries = [] } = this.#ports.context.read(servedTopic)?.update ?? {}
    const nodeIps = new Set<string>(header?.nodeIps)
    const all: Questions = new Map()
    for (const [ip, address] of entries) {
      const own = address && this.#questions.getOrInsertComputed(address, () => listQuestions(ip, address, nodeIps))
      for (const node of nodes)
        for (const [group, some] of own?.get(node) ?? [])
          all
            .getOrInsertComputed(node, () => new Map())
            .getOrInsertComputed(group, () => [])
            .push(...some)
    }
    return all
  }

  /** Returns true if the node's speaker has warmed up, and finds that its node forwards. */
  #isHealthy(node: string): boolean {
    const member = this.#members.entries.get(node)
    if (member?.state !== "alive" || member.nodeMeta === undefined || isUnforwarding(member)) return false
    const { isStarting, lastResort } = member.nodeMeta
    return !isStarting && lastResort !== "not-ready" && lastResort !== "warming-up"
  }

  #publish(): void {
    const dead = [...this.#cases].filter(([, { suspect }]) => suspect.dead.length > 0)
    const groups = dead.flatMap(([, { suspect }]) => suspect.dead).sort()
    const nodes = dead.map(([node]) => node).sort()
    const givenUp = nodes.filter((node) => this.#givenUp.has(node))
    this.#ports.context.publish(deadNodesTopic, { kind: "found-dead", groups, nodes, givenUp })
  }
}

const isUnforwarding = ({ nodeMeta }: Member): boolean =>
  nodeMeta?.faults?.some(({ cause }) => cause === "not-forwarding") === true
