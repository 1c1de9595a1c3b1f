// Measures the time from adding or removing one of many Services to the UPDATE on the wire: `node bin/with-node.mjs
// test/bench/bgp-change.ts [short | routes changes]`. The default is 10,000 routes and 1,000 changes, and `short` makes 100
// changes.
//
// The message has the changed prefix, as in a speaker. The UPDATE has arrived when its last octet reaches a loopback socket
// in the main thread. There is one change every 20 ms.
//
// It also measures the diff and the encoding alone, without the thread.
import { setTimeout as sleep } from "node:timers/promises"
import type { PeersUpdate, RouteGroup } from "../../actors/session/messages.ts"
import { diffAdjRibOut, buildUpdates, type RibOutContext } from "../../protocols/bgp/rib-out.ts"
import type { Ip } from "../../protocols/ip.ts"
import { createActorRef } from "../../supervision/system.ts"
import { startSpeaker } from "../support/session/system.ts"
import { until } from "../support/until.ts"
import { prefixes } from "./bgp/prefixes.ts"
import { Sink } from "./bgp/sink.ts"
import { describeMachine, median, percentile, printTable } from "./bgp/statistics.ts"
import { parseNumbers } from "./support/arguments.ts"

const { short, numbers } = parseNumbers(2)
const [count = 10_000, changes = short ? 100 : 1_000] = numbers
const warmUp = 50
const routes = prefixes(count)
const more = "203.0.113.1/32"
const group = (wanted: readonly string[]): RouteGroup => ({
  localPref: 0,
  communities: ["65000:1"],
  prefixes: wanted,
})
/** Creates a new array for each change. */
const setAt = (i: number): RouteGroup => group(i % 2 === 0 ? [...routes, more].sort() : [...routes])

async function onTheWire(): Promise<{ readonly tookMs: number[]; readonly octets: number }> {
  const sink = new Sink(64513)
  const port = await sink.listen()
  const speaker = startSpeaker({ thread: true })
  const tookMs: number[] = []
  const session = { myASN: 64512, peerASN: 64513, address: "127.0.0.1", port, holdSeconds: 90 }
  const bgp = createActorRef<PeersUpdate>("/speaker/bgp")
  const route = { prefix: more, localPref: 0, communities: ["65000:1"], peers: [] }
  try {
    speaker.want({ name: "sink", session, routes: [group(routes)] })
    await until(() => speaker.session("sink")?.prefixesSent === count, "all routes")
    let before = 0
    for (let i = 0; i < changes + warmUp; i++) {
      if (i === warmUp) before = sink.octets
      const entries = new Map([[more, i % 2 === 0 ? [route] : undefined]])
      const startMs = performance.now()
      await new Promise<void>((resolve) => {
        sink.updated = resolve
        speaker.system.send(bgp, { kind: "peers-update", update: { isFull: false, entries } })
      })
      if (i >= warmUp) tookMs.push(performance.now() - startMs)
      await sleep(20)
    }
    return { tookMs, octets: (sink.octets - before) / changes }
  } finally {
    await speaker.system.stop()
    sink.close()
  }
}

function alone(): number[] {
  const context: RibOutContext = {
    myASN: 64512,
    peerASN: 64513,
    fourOctet: true,
    limit: 4096,
    nextHops: { ipv4: { kind: "reachable", nextHop: "192.0.2.1" as Ip }, ipv6: { kind: "family-disabled" } },
  }
  const sent = new Map<string, string>()
  const tookMs: number[] = []
  let whole = diffAdjRibOut([], sent, context).baseline
  for (let i = 0; i < changes + warmUp; i++) {
    const wanted = [setAt(i)]
    const startMs = performance.now()
    const diff = diffAdjRibOut(wanted, sent, context, whole)
    for (const { key, prefixes: line } of buildUpdates(diff, context)) {
      for (const { text } of line) {
        if (key === undefined) sent.delete(text)
        else sent.set(text, key)
      }
    }
    if (i >= warmUp) tookMs.push(performance.now() - startMs)
    whole = diff.baseline
  }
  return tookMs
}

const wire = await onTheWire()
console.log(`one Service added or removed among ${count}, ${changes} times; ${describeMachine()}`)
printTable(
  ["", "median ms", "p99 ms", "least", "most"],
  (
    [
      ["message → UPDATE on the wire", wire.tookMs],
      ["the difference alone", alone()],
    ] as const
  ).map(([what, took]) => [
    what,
    median(took).toFixed(2),
    percentile(took, 0.99).toFixed(2),
    Math.min(...took).toFixed(2),
    Math.max(...took).toFixed(2),
  ]),
)
console.log(`octets of UPDATEs for each change: ${wire.octets.toFixed(1)} (one announces, one withdraws, in turn)`)
