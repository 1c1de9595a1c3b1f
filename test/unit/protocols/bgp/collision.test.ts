import test from "ava"
import { resolveCollision, type CollisionResolution } from "../../../../protocols/bgp/collision.ts"
import type { NegotiatedBgpParameters } from "../../../../protocols/bgp/negotiation.ts"
import { createBgpSession, type BgpSession, type FsmState } from "../../../../protocols/bgp/session.ts"
import type { Ip } from "../../../../protocols/ip.ts"

const config = { myASN: 64512, peerASN: 64513, holdSeconds: 90, retry: { firstMs: 1000, maxMs: 120_000 } } as const
const session = (state: FsmState, ours = "10.0.0.1", theirs = "10.0.0.2", peerASN = 64513): BgpSession => {
  const negotiated = { peerIdentifier: theirs as Ip, peerASN } as NegotiatedBgpParameters
  const open = state === "open-confirm" || state === "established"
  return {
    ...createBgpSession(config),
    isStarted: true,
    state,
    identifier: ours as Ip,
    ...(open ? { negotiated } : {}),
  }
}

const states: readonly FsmState[] = ["idle", "connect", "active", "open-sent", "open-confirm", "established"]
const table: Readonly<
  Record<FsmState, readonly [sent: CollisionResolution, confirm: CollisionResolution, established: CollisionResolution]>
> = {
  idle: ["second", "second", "second"],
  active: ["second", "second", "second"],
  connect: ["both", "second", "second"],
  "open-sent": ["both", "both", "second"],
  // The other side has the higher identifier and has opened the second one.
  "open-confirm": ["both", "second", "second"],
  established: ["first", "first", "first"],
}
for (const state of states)
  test(`a collision while the first connection is in ${state}`, (t) => {
    const results = (["open-sent", "open-confirm", "established"] as const).map((second) =>
      resolveCollision(session(state), session(second), false),
    )
    t.deepEqual(results, [...table[state]])
  })

for (const [ours, theirs, peerASN, want] of [
  ["10.0.0.2", "10.0.0.1", 64513, "first"],
  ["10.0.0.1", "10.0.0.2", 64513, "second"],
  // Identifiers are compared as numbers, not as text.
  ["9.0.0.1", "10.0.0.1", 64513, "second"],
  ["192.0.2.1", "200.0.0.1", 64513, "second"],
  // RFC 6286 §2.3.
  ["10.0.0.1", "10.0.0.1", 64513, "second"],
  ["10.0.0.1", "10.0.0.1", 64511, "first"],
] as const)
  test(`both in OpenConfirm: local ${ours}, remote ${theirs} in AS ${peerASN}`, (t) => {
    const both = session("open-confirm", ours, theirs, peerASN)
    t.is(resolveCollision(both, both, false), want)
  })

test("if the peer opened both connections, the later one wins unless the first is established", (t) => {
  for (const state of ["open-sent", "open-confirm"] as const)
    t.is(resolveCollision(session(state), session("open-sent"), true), "second")
  t.is(resolveCollision(session("established"), session("open-sent"), true), "first")
})
