// Compares the past that the dashboard draws with what a client saw, during random faults of whole speakers.
import assert from "node:assert/strict"
import test from "ava"
import * as fc from "fast-check"
import type { HistoryEntry } from "../../../../actors/history/entry.ts"
import { reconstructState } from "../../../../actors/history/historical-state.ts"
import { historyActor, historyRef } from "../../../../actors/history/history.ts"
import type { SourcedHistoryEntry } from "../../../../actors/history/merge.ts"
import { listTimelineItems, toTimelineEvents } from "../../../../command/ui/model/events.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { cluster } from "../../../support/liveness/cluster.ts"
import { isNightly } from "../../../support/requires.ts"

const addresses = [10, 11, 12].map((host) => ip(`192.0.2.${host}`))
const stepMs = 500

function startRecording(seed: number) {
  const it = cluster(seed, {
    addresses,
    nodeWatch: true,
    layer2: { isRecorded: true },
    speakerOf: () => ({ history: historyRef }),
  })
  const { clock } = it.sim.environment("recorder", { addresses: ["10.0.0.101"] })
  const entries: SourcedHistoryEntry[] = []
  const record = (by: string, entry: HistoryEntry) => entries.push({ ...entry, by, component: "speaker" })
  const samples: { readonly atMs: number; readonly answers: readonly string[] }[] = []

  function start(host: string): void {
    it.start(host)
    const append = (lines: readonly string[]) => lines.forEach((line) => record(host, JSON.parse(line) as HistoryEntry))
    const files = { read: async () => ({ lines: [], characters: 0 }), append, rotate() {}, async flush() {}, lost: 0 }
    it.systemOf(host).spawn({ id: "history", actor: historyActor, config: { maxEntries: 10_000, files } })
    it.systemOf(host).send(historyRef, {
      kind: "entry",
      entry: { atMs: clock.wallMs(), type: "started", version: "1" },
    })
  }

  async function watch(forMs: number): Promise<void> {
    for (let ms = 0; ms < forMs; ms += stepMs) {
      const answers: string[] = []
      for (const address of addresses) answers.push((await it.client.resolve(address, it.sim)).toSorted().join())
      samples.push({ atMs: clock.wallMs(), answers })
      await it.sim.runFor(stepMs - 10 * addresses.length)
    }
  }

  const { network } = it.sim
  const faults: Readonly<
    Record<string, (host: string) => readonly [fail: () => unknown, forMs: number, mend: () => void]>
  > = {
    "power loss": (host) => [() => network.kill(host), 20_000, () => start(host)],
    crash: (host) => [() => network.killProcess(host), 3_000, () => start(host)],
    upgrade: (host) => [
      () => it.leave(host, true).then(() => record(host, { atMs: clock.wallMs(), type: "stopped" })),
      4_000,
      () => start(host),
    ],
    pause: (host) => [() => network.pause(host), 12_000, () => network.resume(host)],
    "dead switch port": (host) => [() => network.partition(host), 20_000, () => network.heal(host)],
    "cut gossip": (host) => [() => it.cutGossip(host), 30_000, it.mendGossip],
    "cut link": (host) => [
      () => network.setLink(host, "eth0", false),
      20_000,
      () => network.setLink(host, "eth0", true),
    ],
  }
  return { hosts: it.hosts, start, watch, faults, entries, samples }
}

/** A record is made when a fault is noticed, so only moments count around which the client saw no change for 3 s. */
const calmSteps = 3_000 / stepMs

const nightlyFaults = isNightly ? ["cut gossip"] : []

for (const fault of ["power loss", "crash", "upgrade", "pause", "dead switch port", "cut link", ...nightlyFaults])
  test(`through the fault "${fault}", the timeline has each address where the client found it, and each move once`, async (t) => {
    const property = fc.property(fc.nat(), fc.nat(2), async (seed, victim) => {
      const { hosts, start, watch, faults, entries, samples } = startRecording(seed)
      for (const host of hosts) start(host)
      await watch(8_000)
      const [fail, forMs, mend] = faults[fault]?.(hosts[victim] ?? "") ?? []
      void fail?.()
      await watch(forMs ?? 0)
      mend?.()
      await watch(44_000)

      const sorted = entries.toSorted((a, b) => a.atMs - b.atMs)
      const story = toTimelineEvents(sorted).map(({ atMs, text }) => `${atMs} ${text}`)
      for (const [i, address] of addresses.entries()) {
        const seen = samples.map(({ answers }) => answers[i] ?? "")
        const isCalm = (at: number) => at >= calmSteps && new Set(seen.slice(at - calmSteps, at + calmSteps)).size === 1
        const calm = samples.flatMap(({ atMs }, at) =>
          isCalm(at) && hosts.includes(seen[at] ?? "") ? { atMs, node: seen[at] } : [],
        )
        const drawn = calm.map(({ atMs }) => ({
          atMs,
          node: reconstructState(sorted, atMs).addresses.get(address)?.current?.node,
        }))
        const turns = seen.filter((node) => hosts.includes(node)).filter((node, at, all) => node !== all[at - 1])
        const told = listTimelineItems(sorted).flatMap((item) =>
          item.type === "move" && item.ip === address ? [item.to] : [],
        )
        assert.deepEqual(drawn, calm, `${address}: ${story.join("\n")}`)
        assert.deepEqual(told, turns, `${address} was on ${turns.join()}: ${story.join("\n")}`)
      }
    })
    await t.notThrowsAsync(fc.assert(property, { numRuns: isNightly ? 30 : 3, endOnFailure: true }))
  })
