import test from "ava"
import type { SpeakerMetrics } from "../../../../actors/announcer/messages.ts"
import { scrape } from "../../../support/scrape.ts"
import { exportSpeakerMetrics } from "../../../../daemon/metrics/speaker.ts"
import { failureCauses } from "../../../../cluster/liveness/state.ts"

const counts = {
  yields: 1,
  contests: 2,
  conflicts: 3,
  splits: 4,
  pauses: 5,
  probesSent: 600,
  probesMissed: 7,
}
const metrics: SpeakerMetrics = {
  node: "alpha",
  announced: [],
  handovers: { confirmed: 8, timeout: 9 },
  layer2: { requestsReceived: {}, responsesSent: {}, gratuitousSent: {} },
  sessions: [],
  bfd: [],
  updates: 0,
  isConfigurationLoaded: true,
  isConfigurationStale: false,
}
const handovers = [
  'troupe_layer2_handovers_total{outcome="confirmed"} 8',
  'troupe_layer2_handovers_total{outcome="timeout"} 9',
]
const lines = async (of: SpeakerMetrics): Promise<string[]> => {
  const text = await scrape((to) => exportSpeakerMetrics(to, of))
  return text.split("\n").filter((line) => /^troupe_layer2_(?!frames)/.test(line))
}

test("liveness events are counted, and take-overs by reason", async (t) => {
  const takeovers: Readonly<Record<string, number>> = { "process-dead": 2, "node-gone": 1 }
  const wire = { counts: { ...counts, takeovers }, taken: ["192.0.2.10"], yielded: [] }
  t.deepEqual(await lines({ ...metrics, layer2: { ...metrics.layer2, liveness: wire } }), [
    ...handovers,
    // Prometheus sees no increase in a series that begins at 1.
    ...failureCauses.map((cause) => `troupe_layer2_takeovers_total{reason="${cause}"} ${takeovers[cause] ?? 0}`),
    "troupe_layer2_yields_total 1",
    "troupe_layer2_contests_total 2",
    "troupe_layer2_conflicts_total 3",
    "troupe_layer2_split_brains_total 4",
    "troupe_layer2_pauses_total 5",
    "troupe_layer2_probes_sent_total 600",
    "troupe_layer2_probes_missed_total 7",
    "troupe_layer2_taken_addresses 1",
    "troupe_layer2_stand_in_addresses 0",
    "troupe_layer2_yielded_addresses 0",
  ])
})

test("without liveness, only hand-overs are counted", async (t) => {
  t.deepEqual(await lines(metrics), handovers)
})

test("the metrics show whether and why this node is drained", async (t) => {
  const draining = async (fault?: SpeakerMetrics["ineligibleReason"]) => {
    const text = await scrape((to) =>
      exportSpeakerMetrics(to, fault === undefined ? metrics : { ...metrics, ineligibleReason: fault }),
    )
    return text.split("\n").filter((line) => line.startsWith("troupe_draining{") && line.endsWith(" 1"))
  }
  t.deepEqual(await draining(), [])
  t.deepEqual(await draining("exclude-label"), [])
  t.deepEqual(await draining("drain-taint"), ['troupe_draining{cause="drain-taint"} 1'])
})
