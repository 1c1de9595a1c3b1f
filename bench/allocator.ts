// Measures assignments and releases per second at several fill levels: `node bin/with-node.mjs bench/allocator.ts [--rounds
// 5]`.
//
//   one pool      The pool allocator alone. Either a new Service is added and removed, or a random existing one is removed
//                 and added, which is memory-bound in a large pool. A large pool holds at most as many addresses as a
//                 cluster can have Services.
//   1,000 pools   The whole decision on an allocation table, and the release. A Service requests a pool or takes any.
//                 Either every pool is filled to the percentage, or that percentage of the pools is full.
//   live          The same with an actor for each pool and Service, an in-memory cluster, and status writes.
//
// The figures are medians of the rounds in CPU time, which other load on the machine disturbs less than wall time.
import { AllocationTable } from "../decisions/allocation/allocation-table.ts"
import { decideAllocation } from "../decisions/allocation/decide.ts"
import { type SharingConstraints, PoolAllocator } from "../decisions/allocation/pool-allocator.ts"
import type { Pool } from "../config/snapshot.ts"
import { startController } from "../test/support/allocator/running.ts"
import { poolsOf } from "../test/support/pools.ts"
import { holding, service } from "../test/support/service.ts"
import { until } from "../test/support/supervision/harness.ts"
import { describeMachine, median, printTable } from "./bgp/statistics.ts"
import { exitWithUsageError, parseBenchOptions } from "./support/arguments.ts"

const { rounds } = parseBenchOptions({ rounds: 5 })
if (rounds < 1) exitWithUsageError("--rounds: at least 1")
const percents = [0, 50, 99]
const roundMs = 200
/** The maximum number of Services in a cluster. */
const maxServices = 500_000
const poolCount = 1_000

const terms = (key: string): SharingConstraints => ({ key, ports: ["TCP/80"], sharing: "", backend: "" })

const cpuMs = (): number => {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

/** The first round is a warm-up. */
function perSecond(operate: (i: number) => void): number {
  const results: number[] = []
  for (let i = 0, round = 0; round <= rounds; round++) {
    const first = i
    const startMs = cpuMs()
    while (cpuMs() - startMs < roundMs) for (const end = i + 100; i < end; i++) operate(i)
    if (round > 0) results.push(((i - first) * 1000) / (cpuMs() - startMs))
  }
  return median(results)
}

interface OnePool {
  readonly held: number
  readonly aNewOne: number
  readonly aPresentOne: number | undefined
}

function onePool(cidr: string, percent: number): OnePool {
  const [pool] = poolsOf({ p: [cidr] }).values()
  if (pool === undefined) throw new Error(`no pool of ${cidr}`)
  const allocator = new PoolAllocator(pool)
  const family = pool.blocks[0]?.family ?? "ipv4"
  const wanted = (allocator.getCounters().available[family] * BigInt(percent)) / 100n
  const held = Number(wanted < BigInt(maxServices) ? wanted : BigInt(maxServices))
  for (let i = 0; i < held; i++) allocator.take(terms(`held/${i}`), [family])
  const aNewOne = perSecond((i) => {
    allocator.take(terms(`new/${i}`), [family])
    allocator.release(`new/${i}`)
  })
  if (held === 0) return { held, aNewOne, aPresentOne: undefined }
  const aPresentOne = perSecond((i) => {
    const key = `held/${(i * 7919) % held}`
    allocator.release(key)
    allocator.take(terms(key), [family])
  })
  return { held, aNewOne, aPresentOne }
}

const poolName = (i: number): string => `p${String(i).padStart(4, "0")}`
const manyPools = (blockOf: (i: number) => string): Record<string, readonly string[]> =>
  Object.fromEntries(Array.from({ length: poolCount }, (_, i) => [poolName(i), [blockOf(i)]]))

/** An allocation table of 1,000 pools with 256 addresses each. */
function buildTable(pools: ReadonlyMap<string, Pool>, heldIn: (i: number) => number): AllocationTable {
  const allocator = new AllocationTable(pools)
  for (let i = 0; i < poolCount; i++)
    for (let k = heldIn(i); k > 0; k--)
      allocator.handle({
        kind: "take",
        pool: poolName(i),
        terms: terms(`held/${i}-${k}`),
        families: ["ipv4"],
        keep: [],
      })
  return allocator
}

function oneDecision(allocator: AllocationTable, annotations: Readonly<Record<string, string>>): number {
  return perSecond((i) => {
    const facts = service(`new/${i}`, { annotations })
    const { decision } = decideAllocation(facts, allocator)
    if (decision.state !== "assigned") throw new Error(decision.condition?.message)
    allocator.release(facts.key)
  })
}

/** Measures the time per Service until its status is written. */
async function live(percent: number): Promise<number> {
  const full = (poolCount * percent) / 100
  const services = 200
  const pools = manyPools((i) => (i < full ? `10.${i >> 8}.${i & 255}.0/30` : `11.${i >> 4}.${(i & 15) * 16}.0/20`))
  const { api, addresses, metrics, system } = startController(pools, {
    before: (cluster) => {
      for (let i = 0; i < full; i++)
        for (let k = 0; k < 4; k++) {
          const annotations = { "metallb.io/ip-allocated-from-pool": poolName(i) }
          cluster.putService(service(`held/${i}-${k}`, { ...holding(`10.${i >> 8}.${i & 255}.${k}`), annotations }))
        }
    },
  })
  api.onService = () => undefined // Disables a test-only check that scans all Services.
  await until(async () => (await metrics()).isReady, 300_000)
  const each: number[] = []
  for (let round = 0; round <= rounds; round++) {
    const keys = Array.from({ length: services }, (_, i) => `new/${round}-${i}`)
    const startMs = cpuMs()
    for (const key of keys) api.putService(service(key))
    await until(() => keys.every((key) => addresses(key) !== ""), 300_000)
    if (round > 0) each.push((cpuMs() - startMs) / services)
  }
  await system.stop()
  return median(each)
}

const number = (value: number): string => Math.round(value).toLocaleString("en")
console.log(`one pool: assign + release per second, ${rounds} rounds; ${describeMachine()}`)
const rows: string[][] = []
for (const cidr of ["10.0.0.0/24", "10.0.0.0/16", "10.0.0.0/8", "fc00::/64"])
  for (const percent of percents) {
    const { held, aNewOne, aPresentOne } = onePool(cidr, percent)
    const present = aPresentOne === undefined ? "–" : number(aPresentOne)
    rows.push([cidr, `${percent} %`, number(held), number(aNewOne), present])
  }
printTable(["pool", "usage", "assigned", "new Service", "existing Service"], rows)

console.log(
  `\n${number(poolCount)} pools: decision + release per second; live: CPU ms for a Service; ${describeMachine()}`,
)
const pools = poolsOf(manyPools((i) => `10.${i >> 8}.${i & 255}.0/24`))
const head = ["usage", "requested pool", "any, even usage", "any, % of pools full", "live, % of pools full"]
const table: string[][] = []
for (const percent of percents) {
  const each = buildTable(pools, () => Math.floor((256 * percent) / 100))
  const some = buildTable(pools, (i) => (i < (poolCount * percent) / 100 ? 256 : 0))
  table.push([
    `${percent} %`,
    number(oneDecision(some, { "metallb.io/address-pool": poolName(poolCount - 5) })),
    number(oneDecision(each, {})),
    number(oneDecision(some, {})),
    (await live(percent)).toFixed(2),
  ])
}
printTable(head, table)
