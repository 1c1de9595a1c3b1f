import type { SegmentLiveness } from "../../../cluster/liveness/segment.ts"
import type { AnnounceMode, LivenessEvent, SegmentEnvironment } from "../../../cluster/liveness/state.ts"
import type { Ip } from "../../../protocols/ip.ts"

/** The host of a single `SegmentLiveness` that has no network. It records the effects. */
export class RecordingHost implements SegmentEnvironment {
  readonly events: LivenessEvent[] = []
  readonly announced: Ip[] = []
  readonly resolved: Ip[] = []
  #nowMs = 1000

  /** Advances the clock and runs the segment's timers. */
  run(segment: SegmentLiveness, forMs: number): void {
    const endMs = this.#nowMs + forMs
    while (segment.dueMs <= endMs) {
      this.#nowMs = Math.max(this.#nowMs, segment.dueMs)
      segment.tick()
    }
    this.#nowMs = endMs
  }

  resolve(ip: Ip): "sent" {
    this.resolved.push(ip)
    return "sent"
  }

  nowMs = () => this.#nowMs
  wallMs = () => this.#nowMs
  announce = (ip: Ip, mode: AnnounceMode) => void (mode === "later" || this.announced.push(ip))
  report = (event: LivenessEvent) => void this.events.push(event)
  reserveCheckMs = () => Infinity
  isOnLink = () => true
  getGossipLink = () => undefined
  receivedMs = () => -Infinity
  askedMs = () => -Infinity
  broadcastMs = () => -Infinity
  testLink = () => false
  send(): void {}
  countDrop(): void {}
  probePort(): void {}
  onAnsweringChange(): void {}
  onNodesChange(): void {}
}
