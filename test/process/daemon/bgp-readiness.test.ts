import test from "ava"
import { createBgpReadiness } from "../../../daemon/bgp-readiness.ts"

function start() {
  let nowMs = 5_000
  const readiness = createBgpReadiness({ monotonicMs: () => nowMs })
  return (afterMs: number, awaitedPeers: readonly string[] | undefined, isLoaded = true) => {
    nowMs = 5_000 + afterMs
    const sessions = awaitedPeers?.map((name) => ({ name, address: "192.0.2.1", state: "connect" }) as const)
    return readiness.getWaitReason(awaitedPeers, isLoaded ? sessions : [])
  }
}

test("a speaker is ready once every peer has its routes, and stays ready", (t) => {
  const at = start()
  t.is(at(0, undefined), "the state of the BGP sessions is not known yet")
  t.is(at(2_000, ["router-1"]), "waiting up to 30 s for these BGP peers to get this node's routes: router-1")
  t.is(at(4_000, []), undefined)
  t.is(at(6_000, ["router-1"]), undefined)
})

test("a router that is down delays readiness by 30 s", (t) => {
  const at = start()
  at(0, ["router"])
  t.truthy(at(29_000, ["router"]))
  t.is(at(30_000, ["router"]), undefined)
})

test("the time in which the BGP thread loads does not count against the router", (t) => {
  const at = start()
  at(0, undefined)
  t.is(at(100_000, ["router"], false), "waiting for the BGP backend to start")
  t.truthy(at(110_000, ["router"]))
  t.is(at(140_000, ["router"]), undefined)
})

test("a speaker waits for FRR without a limit, and then for the router", (t) => {
  let nowMs = 0
  const readiness = createBgpReadiness({ monotonicMs: () => nowMs })
  const sessions = [{ name: "router", address: "192.0.2.1", state: "idle" } as const]
  readiness.getWaitReason(undefined)
  nowMs += 3_600_000
  t.is(readiness.getWaitReason(["router"], sessions, "rejected"), "rejected")
  t.regex(readiness.getWaitReason(["router"], sessions) ?? "", /^waiting up to 30 s/)
  nowMs += 30_000
  t.is(readiness.getWaitReason(["router"], sessions), undefined)
})

test("a speaker that cannot restore a session of frr-k8s halts the rollout", async (t) => {
  let nowMs = 0
  let isFinished = false
  const takenOver = Promise.resolve({ peers: ["192.0.2.1"], finish: () => (isFinished = true) })
  const start = () => createBgpReadiness({ monotonicMs: () => (nowMs += 60_000) }, takenOver)
  const [readiness, mended] = [start(), start()]
  t.is(readiness.getWaitReason([]), "waiting for frr-k8s to close its BGP sessions")
  await takenOver
  const halted =
    "waiting for the BGP sessions that frr-k8s had: 192.0.2.1. To go on without them, delete this node's FRRConfiguration and then this Pod"
  const router = { address: "192.0.2.1", name: "router", state: "established" } as const
  t.is(readiness.getWaitReason(["router", "dead"], [router]), halted)
  t.is(readiness.getWaitReason([], []), halted, "no session is reported")
  t.is(readiness.getWaitReason([], [{ ...router, address: "", state: "idle" }]), halted, "the peer is unresolved")
  t.false(isFinished)
  t.is(readiness.getWaitReason(["dead"], [router]), undefined)
  t.true(isFinished)
  t.is(mended.getWaitReason([], [{ ...router, address: "192.0.2.2" }]), undefined)
})
