import test from "ava"
import * as fc from "fast-check"
import { createAllocatorState } from "../../../../actors/allocator/allocator-state.ts"
import {
  findCachedRefusal,
  invalidateExhaustedPools,
  cacheExhaustedPools,
} from "../../../../actors/allocator/exhausted.ts"
import type { ServiceReconcileResult } from "../../../../actors/allocator/messages.ts"
import { PoolAllocator } from "../../../../decisions/allocation/pool-allocator.ts"
import type { SharingConstraints } from "../../../../decisions/allocation/sharing-constraints.ts"
import type { AllocationReason } from "../../../../decisions/allocation/reasons.ts"
import { onAddressReleased, onReconciled } from "../../../../actors/allocator/reconcile.ts"
import { AllocationSimulator } from "../../../../command/admin/planning/allocation.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import type { IpFamily } from "../../../../protocols/ip.ts"
import { set } from "../../../support/cli/small-cluster.ts"
import { nothing } from "../../../support/configuration.ts"
import { type PoolSpecs, poolResourcesOf, poolsOf } from "../../../support/pools.ts"
import { dualStack, service } from "../../../support/service.ts"
import { settled } from "../../../support/supervision/harness.ts"
import { until } from "../../../support/until.ts"
import { startController, type RunningController } from "../../../support/allocator/running.ts"
import { isNightly } from "../../../support/requires.ts"

const terms = (key: string, sharing = ""): SharingConstraints => ({
  key,
  ports: ["TCP/80"],
  sharing,
  backend: "",
})
const state = (...exhausted: string[]) => ({
  directory: { definitions: new Map(), refs: new Map(), exhausted: new Set(exhausted) as ReadonlySet<string> },
  running: undefined as { key: string; mode: "converge"; mayHaveChanged: boolean } | undefined,
})
const refusal = (pool: string, free: readonly IpFamily[] = []): AllocationReason => ({
  kind: "pool-skipped",
  pool,
  cause: { kind: "pool-exhausted", pool, wanted: ["ipv4"], free },
})

test("the cached refusal equals the pool's own", (t) => {
  for (const addresses of [["10.0.0.0/31"], ["10.0.0.0/31", "fc00::/127"]]) {
    const pool = poolsOf({ p: addresses }).get("p")
    if (pool === undefined) return t.fail()
    const table = new PoolAllocator(pool)
    for (const family of ["ipv4", "ipv6"] as const)
      for (const key of ["a", "b"]) {
        const found = table.find(terms(key + family), [family])
        if (found.ok) table.assign(terms(key + family), found.value)
      }
    for (const families of [["ipv4"], ["ipv6"], ["ipv4", "ipv6"]] as const) {
      const request = { kind: "find", pool: "p", terms: terms("new"), families, skip: [] } as const
      t.deepEqual(findCachedRefusal(new Set(["p"]), request), table.find(request.terms, families))
      t.is(findCachedRefusal(new Set(["q"]), request), undefined)
    }
  }
})

test("requests with a sharing key or a specific address bypass the cache", (t) => {
  const exhausted = new Set(["p"])
  const take = { kind: "find", pool: "p", families: ["ipv4"], skip: [] } as const
  t.is(findCachedRefusal(exhausted, { ...take, terms: terms("new", "key") }), undefined)
  t.is(findCachedRefusal(exhausted, { kind: "assign", pool: "p", terms: terms("new"), addresses: [] }), undefined)
})

test("a pool is cached as exhausted when all families are full, until it releases an address", (t) => {
  const now = state()
  cacheExhaustedPools(now, [refusal("a"), refusal("b", ["ipv6"]), refusal("c")], false)
  t.deepEqual([...now.directory.exhausted], ["a", "c"])
  invalidateExhaustedPools(now, "b")
  t.deepEqual([...now.directory.exhausted], ["a", "c"])
  invalidateExhaustedPools(now, "a")
  t.deepEqual([...now.directory.exhausted], ["c"])
  invalidateExhaustedPools(now)
  t.deepEqual([...now.directory.exhausted], [])
})

test("a release during a reconcile prevents caching and requeues the waiting Service", (t) => {
  const context = { environment: { clock: { wallMs: () => 0, monotonicMs: () => 0 } } } as unknown as Parameters<
    typeof createAllocatorState
  >[1]
  for (const meanwhile of [true, false]) {
    const now = createAllocatorState({ writer: undefined as never, loadBalancerClass: "", namespace: "" }, context)
    const facts = service("ns/web")
    const entry = {
      service: facts,
      ref: undefined as never,
      shown: [],
      last: undefined,
      hasStarted: true,
      isDirty: false,
      isDeleted: false,
    }
    now.services.set("ns/web", entry)
    now.running = { key: "ns/web", mode: "converge", mayHaveChanged: false }
    if (meanwhile) onAddressReleased(now, "a")

    const decision = { state: "waiting", isWaitingForRelease: true, ingress: [] }
    const verdict = { decision, reasons: [refusal("a"), { kind: "not-assigned", refusal: { kind: "none-available" } }] }
    const outcome = {
      kind: "done",
      assignment: undefined,
      isCertain: true,
      hasReleasedAddress: false,
      verdict,
    } as unknown as ServiceReconcileResult
    onReconciled(now, { kind: "reconciled", key: "ns/web", outcome, hasTimedOut: false }, context)

    t.deepEqual([...now.directory.exhausted], meanwhile ? [] : ["a"])
    t.deepEqual([...now.converging], meanwhile ? ["ns/web"] : [])
    t.deepEqual(
      now.services.get("ns/web")?.last?.verdict?.reasons.map(({ kind }) => kind),
      ["not-assigned"],
      "a reason for each of a thousand pools is not kept for every Service",
    )
  }
})

const pools: PoolSpecs = {
  a: ["10.0.0.0/31"],
  b: ["10.0.1.0/31", "fc00:1::/127"],
  c: { addresses: ["10.0.2.0/31"], serviceAllocation: { priority: 1, namespaces: ["red"] } },
  d: ["fc00:2::/127"],
  e: { addresses: ["10.0.3.0/32"], autoAssign: false },
  f: ["10.0.4.255/32", "10.0.5.1/32", "fc00:3::/128"],
}
const name = fc.tuple(fc.constantFrom("red", "blue"), fc.nat({ max: 7 })).map(([ns, i]) => `${ns}/s${i}`)
const requestFields: fc.Arbitrary<Partial<ParsedService>> = fc.oneof(
  { weight: 6, arbitrary: fc.constant({}) },
  { weight: 2, arbitrary: fc.constant(dualStack) },
  fc.constant({ ...dualStack, ipFamilyPolicy: "RequireDualStack" }),
  fc.constant({ clusterIPs: ["fd00::1"], ipFamilies: ["IPv6"] }),
  fc.constant({ annotations: { "metallb.io/address-pool": "e" } }),
  fc.constant({ loadBalancerIP: "10.0.0.1" }),
  fc.nat({ max: 3 }).map((port) => ({
    annotations: { "metallb.io/allow-shared-ip": "key" },
    ports: [{ protocol: "TCP", port }],
  })),
)
const step = fc.oneof(
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("put" as const), name, requestFields }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("delete" as const), name }) },
)

/** The controller of this test keeps no records. */
const noRecords = set({
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name: "troupe-address-retention", namespace: "metallb-system" },
  data: { retention: "0s" },
})

/** Checks that all Services are reconciled at their current version and that the allocator is idle. */
async function isIdle({ api, metrics, explain }: RunningController): Promise<boolean> {
  const { reconciles } = await metrics()
  for (const [key, { resourceVersion }] of api.services)
    if ((await explain(key))?.service.resourceVersion !== resourceVersion) return false
  await settled()
  return (await metrics()).reconciles === reconciles
}

test("the cache of exhausted pools does not change any assignment", async (t) => {
  const property = fc.property(fc.array(step, { minLength: 40, maxLength: 60 }), async (steps) => {
    const running = startController(pools)
    const { api, system, addresses } = running
    const uncached = new AllocationSimulator({ loadBalancerClass: "", namespace: "metallb-system", objects: noRecords })
    uncached.start([], { ...nothing, pools: poolResourcesOf(pools) })
    const expected = new Map<string, string>()
    for (const { name, ...mode } of steps) {
      const before = api.services.get(name)
      if (mode.kind === "delete") {
        api.deleteService(name)
        if (before !== undefined) uncached.updateService({ ...before, ingress: [], loadBalancerClass: "gone" })
        expected.delete(name)
      } else {
        api.putService(service(name, mode.requestFields))
        const facts = api.services.get(name)
        if (facts !== undefined) uncached.updateService(facts)
      }
      for (const { key, verdict } of uncached.settle()) expected.set(key, verdict.decision.ingress.join(" "))
      await until(
        async () => (await isIdle(running)) && api.services.keys().every((key) => addresses(key) === expected.get(key)),
      )
    }
    await system.stop()
    t.deepEqual(running.duplicates, [])
  })
  await fc.assert(property, { numRuns: isNightly ? 15 : 2, endOnFailure: true })
})
