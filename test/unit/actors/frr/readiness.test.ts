import test from "ava"
import { createFrrReadiness } from "../../../../daemon/frr/readiness.ts"

test("a speaker is ready when FRR has its sessions, without a peer after a moment, and in any case after 30 seconds", (t) => {
  const started = () => {
    let nowMs = 5_000
    const frr = createFrrReadiness({ monotonicMs: () => nowMs })
    return (afterMs: number, ...states: ("idle" | "established")[]) => {
      nowMs = 5_000 + afterMs
      return frr.getWaitReason(states.map((state, i) => ({ name: `router-${i}`, state })))
    }
  }
  const quick = started()
  t.is(quick(0), "waiting for FRR to establish BGP sessions", "the peers may not be known yet")
  t.is(quick(2_000, "established", "idle"), "waiting for FRR to establish BGP sessions with router-1")
  t.is(quick(4_000, "established", "established"), undefined)
  t.is(quick(6_000, "idle"), undefined, "a session that is lost later is no reason")

  const withoutPeer = started()
  withoutPeer(0)
  t.is(withoutPeer(2_000), undefined)

  const routerAway = started()
  routerAway(0, "idle")
  t.is(typeof routerAway(29_000, "idle"), "string")
  t.is(routerAway(30_000, "idle"), undefined)
})
