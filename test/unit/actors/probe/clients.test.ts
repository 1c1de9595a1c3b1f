// The layer 2 thread records recent requesters. Those outside the cluster are clients.
import test from "ava"
import { listExternalClients } from "../../../../actors/probe/arrivals.ts"
import { listRequesters } from "../../../../actors/layer2/requesters.ts"
import { type FrameCounts, FrameCounter, noFrameCounts, FrameTotals } from "../../../../actors/layer2/counts.ts"
import { countRequests } from "../../../../actors/layer2/request-counts.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { ip, node } from "../../../support/announcer/objects.ts"

const web = ip("192.0.2.200")
const macOf = (last: number): string => `02:00:00:00:00:${last.toString(16).padStart(2, "0")}`

/** Adds two seconds of requests to the known ones. */
function after(known: FrameCounts, requests: readonly (readonly [from: string, atMs: number])[]): FrameCounts {
  const ledger = new FrameCounter(() => undefined)
  for (const [from, atMs] of requests) {
    ledger.add("requestsReceived", web)
    ledger.addRequester(web, from as Ip, () => ({ ip: from as Ip, mac: macOf(Number(from.split(".")[3])), atMs }))
  }
  return sum(known, ledger.take() ?? noFrameCounts)
}

function sum(...counts: readonly FrameCounts[]): FrameCounts {
  const totals = new FrameTotals(new Map())
  for (const more of counts) totals.add(more)
  return totals.counts
}

test("only the latest requesters are kept", (t) => {
  const first = after(noFrameCounts, [
    ["192.0.2.50", 1_000],
    ["192.0.2.51", 1_500],
  ])
  const again = after(first, [["192.0.2.50", 3_000]])
  t.deepEqual(
    listRequesters(again.requesters, [web], 4_000).map(({ ip: from, lastAgoMs }) => [from, lastAgoMs]),
    [
      ["192.0.2.51", 2_500],
      ["192.0.2.50", 1_000],
    ],
  )
  t.is(after(noFrameCounts, [["::", 1_000]]).requesters.size, 0, "a host that checks its own new address is no client")
  const flood = Array.from({ length: 5_000 }, (_, i) => [`198.18.${i >> 8}.${i & 255}`, 5_000] as const)
  t.is(after(again, flood).requesters.get(web)?.length, 8)
  t.deepEqual(listRequesters(again.requesters, [ip("192.0.2.201")], 4_000), [])
})

test("requests for `troupe diagnose` are counted for each sender, and none is forgotten", (t) => {
  const addRequests = (known: FrameCounts, from: number, times: number) => {
    const ledger = new FrameCounter(() => undefined)
    ledger.add("requestsReceived", web)
    const one = { ip: web, mac: macOf(from), interface: "eth0", byBroadcast: 1, unicastToThisNode: 0, answered: 1 }
    for (let i = 0; i < times; i++) ledger.addProbe({ ...one, atMs: 1_000 })
    return sum(known, ledger.take() ?? noFrameCounts)
  }
  const counts = addRequests(addRequests(addRequests(noFrameCounts, 11, 200), 12, 3), 11, 200)
  const [received] = countRequests(counts, [web], 500_000)
  t.deepEqual(
    received?.probes.map(({ mac, byBroadcast, repliesSent }) => [mac, byBroadcast, repliesSent]),
    [
      [macOf(12), 3, 3],
      [macOf(11), 400, 400],
    ],
  )
})

test("nodes are excluded from the clients by address and by MAC", (t) => {
  const requester = (from: string, last: number, lastAgoMs: number) => ({
    address: web,
    ip: ip(from),
    mac: macOf(last),
    lastAgoMs,
  })
  const nodes = new Map([["alpha", node("alpha", { internalIPs: [ip("192.0.2.11")] })]])
  const bravo = { name: "bravo", address: "192.0.2.12", port: 7946, state: "alive" } as const
  const members = new Map([["bravo", { ...bravo, nodeMeta: { version: 1, macs: [macOf(12)] } }]])
  const requesters = [
    requester("192.0.2.51", 51, 9_000),
    requester("192.0.2.50", 50, 2_000),
    requester("192.0.2.11", 11, 100),
    requester("10.9.0.12", 12, 100),
  ]
  t.deepEqual(listExternalClients(requesters, members, nodes), [
    { address: web, client: "192.0.2.50", lastAgoMs: 2_000 },
    { address: web, client: "192.0.2.51", lastAgoMs: 9_000 },
  ])
})
