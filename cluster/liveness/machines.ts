import type { MonitoredPeer } from "./peer.ts"
import { minPingIntervalMs } from "./settings.ts"
import type { PortProbeResult, SegmentContext } from "./state.ts"

/** What is known about the machine of a silent speaker. */
export interface Machine {
  state: "unknown" | "up" | "down"
  /** Its gossip port refuses connections, so the speaker's process is gone. */
  isRefused: boolean
}

interface MachineTest extends Machine {
  readonly timeoutMs: number
  /** The interval between probes until the first answer. */
  readonly retryMs: number
  /** Without an answer, the machine is down from then on. */
  deadlineMs: number
  dueMs: number
  /** False if the first answer is enough. A hung speaker's listen queue holds only some hundred probes. */
  isNeeded: boolean
  hasAnsweredHere: boolean
  mayRestart: boolean
}

/** The port of a killed process can stay open for this long. */
const exitMs = 2000

/**
 * Tests whether the machines of silent speakers still answer on this segment. It uses TCP, because switches answer ARP
 * and NDP for dead hosts.
 */
export class MachineMonitor {
  dueMs = Infinity
  readonly #context: SegmentContext
  readonly #tests = new Map<MonitoredPeer, MachineTest>()

  constructor(context: SegmentContext) {
    this.#context = context
  }

  get(peer: MonitoredPeer): Machine | undefined {
    return this.#tests.get(peer)
  }

  /** Starts the test, unless it is running. `timeoutMs` is the time to wait for one answer. */
  test(peer: MonitoredPeer, timeoutMs: number, isNeeded: boolean): Machine {
    const nowMs = this.#context.host.nowMs()
    const known = this.#tests.get(peer)
    if (known !== undefined && (known.isNeeded || known.state === "down")) return known
    const waitMs = Math.max(3 * timeoutMs, this.#getDetectionMs(peer) / 3)
    const result = { state: "unknown", isRefused: false, hasAnsweredHere: false, mayRestart: true } as const
    const test = { ...result, timeoutMs, retryMs: waitMs / 4, deadlineMs: nowMs + waitMs, dueMs: nowMs, isNeeded }
    this.#tests.set(peer, test)
    this.dueMs = nowMs
    return test
  }

  forget(peer: MonitoredPeer): void {
    this.#tests.delete(peer)
  }

  /** Returns true while the restart time of a silent speaker lasts. */
  mayRestart({ silentSinceMs = -Infinity }: MonitoredPeer): boolean {
    return this.#context.host.nowMs() < silentSinceMs + this.#context.config.restartMs
  }

  /** Returns true if the result has changed. */
  onResult(peer: MonitoredPeer, { isOnSegment, port, isRefused }: PortProbeResult): boolean {
    const test = this.#tests.get(peer)
    if (test === undefined || (test.state === "down" && peer.phase === "failed")) return false
    const before = { ...test }
    if (port === "gossip") test.isRefused = isRefused
    test.hasAnsweredHere ||= isOnSegment
    // The machine may have a firewall on this segment, or no address. A missing process explains the silence, too.
    if (isOnSegment || (test.isRefused && !test.hasAnsweredHere)) this.#renew(peer, test)
    return test.state !== before.state || test.isRefused !== before.isRefused
  }

  /** Sends the probes that are due. Returns the peers whose machine has gone or whose restart time has ended. */
  tick(isCutOff: boolean): readonly MonitoredPeer[] {
    const { host, members } = this.#context
    const nowMs = host.nowMs()
    if (nowMs < this.dueMs) return []
    this.dueMs = Infinity
    const changed: MonitoredPeer[] = []
    for (const [peer, test] of this.#tests) {
      if (nowMs >= test.dueMs) {
        const { state, mayRestart } = test
        test.mayRestart = this.mayRestart(peer)
        // This node's own pause or outage would otherwise move the clients of a restarting speaker.
        if (isCutOff && state === "up") this.#renew(peer, test)
        if (nowMs >= test.deadlineMs) test.state = "down"
        const isOver = !test.mayRestart && nowMs > (peer.silentSinceMs ?? 0) + this.#getDetectionMs(peer) + exitMs
        const isSettled = test.state === "down" || (test.state === "up" && isOver)
        const isDone = (isSettled && peer.phase === "failed") || (test.state === "up" && !test.isNeeded)
        const member = members.get(peer.name)
        const waitMs = test.state === "unknown" ? test.retryMs : this.#getIntervalMs(peer)
        test.dueMs = isDone ? Infinity : Math.min(nowMs + waitMs, test.state === "down" ? Infinity : test.deadlineMs)
        if (!isDone && member !== undefined) host.probePort(member, peer.address)
        if (test.state !== state || test.mayRestart !== mayRestart) changed.push(peer)
      }
      this.dueMs = Math.min(this.dueMs, test.dueMs)
    }
    return changed
  }

  #renew(peer: MonitoredPeer, test: MachineTest): void {
    test.state = "up"
    // A silence may begin and end between two probes.
    const marginMs = 2 * (this.#getIntervalMs(peer) + test.timeoutMs)
    test.deadlineMs = this.#context.host.nowMs() + this.#getDetectionMs(peer) + marginMs
  }

  #getDetectionMs(peer: MonitoredPeer): number {
    return peer.detectionMs ?? this.#context.config.detectionMs
  }

  #getIntervalMs(peer: MonitoredPeer): number {
    return Math.max(minPingIntervalMs, this.#getDetectionMs(peer) / 5)
  }
}
