import test from "ava"
import { createBgpReadiness } from "../../../daemon/bgp-readiness.ts"

function start() {
  let nowMs = 5_000
  const readiness = createBgpReadiness({ monotonicMs: () => nowMs })
  return (afterMs: number, awaitedPeers: readonly string[] | undefined) => {
    nowMs = 5_000 + afterMs
    return readiness.getWaitReason(awaitedPeers)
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
