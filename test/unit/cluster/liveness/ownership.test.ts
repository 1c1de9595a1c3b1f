import test from "ava"
import type { FailureDetector } from "../../../../cluster/liveness/detector.ts"
import { AddressOwnership } from "../../../../cluster/liveness/ownership.ts"
import type { RankedAddress, SegmentContext } from "../../../../cluster/liveness/state.ts"
import type { Heartbeat } from "../../../../protocols/heartbeat/message.ts"
import { ip } from "../../../support/announcer/objects.ts"

const address = ip("192.0.2.200")
type Ranking = Pick<RankedAddress, "ahead" | "aheadWithStaleGossip">

/** A node that leads in its own election, and answers for the address. */
function startLeader(self: string, ranking: Ranking, nowMs: () => number) {
  const host = { nowMs, report: () => undefined, onAnsweringChange: () => undefined }
  const context = { host, counts: { yields: 0 }, config: { self, liveness: true }, members: new Map() }
  const detector = { peers: new Map() } as unknown as FailureDetector
  const ownership = new AddressOwnership(context as unknown as SegmentContext, detector)
  ownership.table.upsert({ ip: address, role: "own", ...ranking }, true)
  return { self, ownership }
}

const ties: Record<string, (peer: string) => Ranking> = {
  "each ranks the other higher": (peer) => ({ ahead: [peer] }),
  "each may have missed the other's claim": (peer) => ({ ahead: [], aheadWithStaleGossip: [peer] }),
}

for (const [title, rank] of Object.entries(ties))
  test(`if two nodes answer and ${title}, only the lower name keeps the address`, (t) => {
    let nowMs = 0
    const a = startLeader("a", rank("b"), () => nowMs)
    const b = startLeader("b", rank("a"), () => nowMs)
    const ask = (asker: typeof a, peer: typeof a) => {
      const ping = { from: asker.self, mac: "", addresses: [{ ip: address, precedence: "not-announcing" }] }
      const addresses = peer.ownership.buildAckPayload(ping as unknown as Heartbeat)
      return () => asker.ownership.onAck({ from: peer.self, mac: "", addresses } as Heartbeat)
    }
    // The acks cross on the wire, so neither node sees that the other has yielded.
    for (; nowMs <= 1000; nowMs += 500) for (const deliver of [ask(a, b), ask(b, a)]) deliver()
    t.deepEqual([a.ownership.table.isAnnounced(address), b.ownership.table.isAnnounced(address)], [true, false])
  })
