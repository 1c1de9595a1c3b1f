// Measures the CPU time of a change in the announcer and its actors. Three nodes run on virtual time, and the threads
// only record their messages.
// `node bin/with-node.mjs bench/announcer.ts [--services 10000] [--rounds 30]`
import type { Member } from "../cluster/messages.ts"
import { nodeMetaVersion } from "../cluster/node-meta.ts"
import { node } from "../test/support/announcer/objects.ts"
import { member, plain, put, speaker } from "../test/support/speaker/harness.ts"
import { poolNamed } from "../test/support/configuration.ts"
import { describeMachine, median, percentile, printTable } from "./bgp/statistics.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const { services, rounds } = parseBenchOptions({ services: 10_000, rounds: 30 })

const addressOf = (i: number): string => `10.${100 + (i >> 16)}.${(i >> 8) & 255}.${i & 255}`
const troupeMember = (name: string, state: Member["state"] = "alive"): Member => ({
  ...member(name, state),
  nodeMeta: { version: nodeMetaVersion, macs: [`02:00:00:00:00:${name.charCodeAt(0).toString(16)}`] },
})

async function cpuMs(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1000
}

const it = await speaker({ livenessConfig: { liveness: true, conflictPolicy: "defend" } })
await it.change((cluster) =>
  cluster.configure({ ...plain, pools: [poolNamed("first", { addresses: ["10.96.0.0/11"] })] }),
)
await it.members(troupeMember("alpha"), troupeMember("bravo"), troupeMember("charlie"))
const firstMs = await cpuMs(() =>
  it.change((cluster) => {
    for (let i = 0; i < services; i++) put(cluster, `web-${i}`, addressOf(i))
  }),
)

/** Even rounds make a change, and odd rounds undo it. */
const changes: Readonly<Record<string, (round: number) => Promise<unknown>>> = {
  "one Service added or removed": (round) =>
    it.change((cluster) => {
      if (round % 2 === 0) put(cluster, "one-more", addressOf(services))
      else cluster.deleteService("default/one-more")
    }),
  "a member dies, or is back": (round) =>
    it.members(
      troupeMember("alpha"),
      troupeMember("bravo", round % 2 === 0 ? "dead" : "alive"),
      troupeMember("charlie"),
    ),
  "the layer 2 thread reports": (round) => it.layer2Report({ requestsReceived: { eth0: round } }),
  "Kubernetes renews a Node": () => it.change((cluster) => cluster.putNode(node("alpha"))),
}
const rows: (readonly string[])[] = []
for (const [name, change] of Object.entries(changes)) {
  const took: number[] = []
  for (let round = 0; round < rounds; round++) took.push(await cpuMs(() => change(round)))
  rows.push([name, median(took).toFixed(1), percentile(took, 0.95).toFixed(1)])
}
console.log(`${describeMachine()}; the first ${services} Services took ${Math.round(firstMs)} ms`)
printTable(["CPU ms", "p50", "p95"], rows)
await it.system.stop()
