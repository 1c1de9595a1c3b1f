import test from "ava"
import * as fc from "fast-check"
import { poolAnnotation } from "../../../../decisions/allocation/request.ts"
import { AllocationSimulator } from "../../../../command/admin/planning/allocation.ts"
import { planChanges } from "../../../../command/admin/planning/plan.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { arbitraryPools, arbitraryService, serviceKeys } from "../../../support/arbitrary-cluster.ts"
import { nothing } from "../../../support/configuration.ts"
import { type PoolSpecs, poolResourcesOf } from "../../../support/pools.ts"
import { manifest, options, pool, service, set } from "../../../support/cli/small-cluster.ts"
import { isNightly } from "../../../support/requires.ts"

const textOf = (addresses: ParsedService["ingress"]) => addresses.map(({ ip }) => ip).join(" ")

/** Describes the addresses of all Services. */
const held = (allocation: AllocationSimulator) =>
  Object.fromEntries(
    [...allocation.keys()].sort().flatMap((key) => {
      const text = textOf(allocation.service(key)?.ingress ?? [])
      return text === "" ? [] : [[key, text]]
    }),
  )

/*
 * A controller also reconciles a Service after each write to it. A plan is correct only if these extra reconciles
 * change nothing, in any order.
 */
test("a planned state is stable under further reconciles and a controller restart", async (t) => {
  const simulation = { loadBalancerClass: "", namespace: options.installNamespace }
  const step = fc.oneof({ weight: 4, arbitrary: arbitraryService }, { weight: 1, arbitrary: arbitraryPools })
  const isService = (one: ParsedService | PoolSpecs): one is ParsedService => typeof one["resourceVersion"] === "string"

  const run = (first: PoolSpecs, steps: readonly (ParsedService | PoolSpecs)[], order: readonly string[]) => {
    const allocation = new AllocationSimulator(simulation)
    let configuration = { ...nothing, pools: poolResourcesOf(first) }
    allocation.start([], configuration)
    for (const one of steps) {
      if (isService(one)) {
        const { ingress = [], annotations = {}, conditions } = allocation.service(one.key) ?? {}
        const from = annotations[poolAnnotation]
        allocation.updateService({
          ...one,
          ingress,
          annotations: { ...one.annotations, ...(from !== undefined && { [poolAnnotation]: from }) },
          ...(conditions && { conditions }),
        })
      } else {
        const next = { ...nothing, pools: poolResourcesOf(one) }
        if (allocation.configure(next).length === 0) configuration = next
      }
      allocation.settle()

      const before = held(allocation)
      for (const key of order) {
        const facts = allocation.service(key)
        if (facts === undefined) continue
        const { decision } = allocation.preview(facts)
        t.is(decision.ingress.join(" "), before[key] ?? "", key)
        t.deepEqual(decision.annotations, {}, key)
      }

      const restarted = new AllocationSimulator(simulation)
      restarted.start(
        [...allocation.keys()].flatMap((key) => allocation.service(key) ?? []),
        configuration,
      )
      restarted.settle()
      t.deepEqual(held(restarted), before)
    }
  }

  const shuffled = fc.shuffledSubarray(serviceKeys, { minLength: serviceKeys.length })
  await fc.assert(fc.property(arbitraryPools, fc.array(step, { minLength: 3, maxLength: 10 }), shuffled, run), {
    numRuns: isNightly ? 500 : 30,
  })
})

const both = pool("a", ["10.0.0.1/32", "fc00::1/128"])
const requests = (text: string): JsonObject => ({ "metallb.io/loadBalancerIPs": text })
const two = { clusterIPs: ["10.96.0.7", "fd00::7"], ipFamilies: ["IPv4", "IPv6"], ipFamilyPolicy: "PreferDualStack" }

test("a Service that requests its only address never releases it", (t) => {
  const waiting = service("zoe", { annotations: requests("10.0.0.1,fc00::1"), spec: two })
  const present = [both, service("web", { ip: "10.0.0.1", pool: "a" }), waiting]
  const wanted = service("web", { ip: "10.0.0.1", pool: "a", annotations: requests("10.0.0.1"), spec: two })
  const planned = planChanges(set(...present), [manifest(wanted)], options)
  t.true(planned.valid)
  t.deepEqual(planned.objects, [{ object: "Service default/web", change: "change" }])
  t.deepEqual(planned.services, [])
})

test("a reason is listed once, even if a waiting Service is reconciled repeatedly", (t) => {
  const web = service("web", { ip: "10.0.0.1", pool: "a", annotations: { "metallb.io/allow-shared-ip": "k" } })
  const late = service("late", { annotations: requests("10.0.0.1") })
  const otherTerms = service("web", { ip: "10.0.0.1", pool: "a", annotations: { "metallb.io/allow-shared-ip": "j" } })
  const moves = service("web", { annotations: { "metallb.io/address-pool": "b" } })
  const present = [both, pool("b", ["10.0.1.1/32"]), web]
  const planned = planChanges(set(...present), [late, otherTerms, moves].map(manifest), options)
  const found = planned.services.find(({ service }) => service === "default/late")
  t.deepEqual(found?.addresses.reasons, [
    "the address is in use by Service default/web, and only Services with the same sharing key can share one",
    "gets 10.0.0.1 (pool a, requested by address)",
  ])
})

test("a new Service without an address is listed with the reason, but one that already waits is not", (t) => {
  const waits = service("waits", { annotations: requests("10.9.9.8") })
  const late = service("late", { annotations: requests("10.9.9.9") })
  const [found, ...others] = planChanges(set(both, waits), [manifest(late)], options).services
  t.deepEqual(others, [])
  t.is(found?.service, "default/late")
  t.deepEqual(found?.addresses, { before: [], after: [], reasons: ['["10.9.9.9"] is not allowed in config'] })
})

test("the same edit of all Services of an address moves none, and the edit of one moves that one", (t) => {
  const dns = (protocol: string, key: string, more = {}) =>
    service(protocol.toLowerCase(), {
      annotations: { "metallb.io/allow-shared-ip": key },
      spec: { ports: [{ protocol, port: 53 }] },
      ...more,
    })
  const running = ["TCP", "UDP"].map((protocol) => dns(protocol, "old", { ip: "10.0.0.1", pool: "a" }))
  const plan = (...protocols: string[]) =>
    planChanges(
      set(pool("a", ["10.0.0.1-10.0.0.9"]), ...running),
      protocols.map((one) => manifest(dns(one, "new"))),
      options,
    )
  t.deepEqual(plan("TCP", "UDP").services, [])
  t.notRegex(plan("TCP", "UDP").notes.join(), /timing/)
  t.like(plan("TCP").services, [{ service: "default/tcp", addresses: { after: ["10.0.0.2"] } }])
})
