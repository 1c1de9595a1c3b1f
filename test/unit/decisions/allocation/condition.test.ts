import test from "ava"
import * as fc from "fast-check"
import { AllocationTable } from "../../../../decisions/allocation/allocation-table.ts"
import {
  addressConditionType,
  needsConditionWrite,
  findAssignmentRule,
} from "../../../../decisions/allocation/condition.ts"
import { decideAllocation } from "../../../../decisions/allocation/decide.ts"
import type { AssignmentMethod } from "../../../../decisions/allocation/reasons.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { type PoolSpecs, poolsOf } from "../../../support/pools.ts"
import { dualStack, holding, service } from "../../../support/service.ts"

const both: PoolSpecs = { p: ["10.0.0.0/30", "fc00::/126"], q: ["10.0.1.0/30"] }

interface Case {
  readonly pools?: PoolSpecs
  readonly before?: readonly ParsedService[]
  readonly facts?: Partial<ParsedService>
  /** `status reason: message`; undefined: no condition. */
  readonly reported: string | undefined
}

const requests = (name: string, value: string) => ({ annotations: { [`metallb.io/${name}`]: value } })

const cases: Readonly<Record<string, Case>> = {
  "from any pool": { reported: "True AutomaticPool: 10.0.0.0 from pool p: assigned automatically" },
  "from the requested pool": {
    facts: requests("address-pool", "q"),
    reported: "True RequestedPool: 10.0.1.0 from pool q: the Service requests this pool",
  },
  "a requested address": {
    facts: requests("loadBalancerIPs", "10.0.1.2"),
    reported: "True RequestedAddresses: 10.0.1.2 from pool q: requested by address",
  },
  "from the pool that names it": {
    pools: { ...both, r: { addresses: ["10.0.2.0/30"], serviceAllocation: { namespaces: ["ns"], priority: 10 } } },
    reported: "True PinnedPool: 10.0.2.0 from pool r: the pool's serviceAllocation selects this Service",
  },
  "kept from a pool that no longer assigns automatically": {
    pools: { p: { addresses: ["10.0.0.0/30"], autoAssign: false } },
    facts: { ...holding("10.0.0.2"), annotations: { "metallb.io/ip-allocated-from-pool": "p" } },
    reported: "True KeptAddress: 10.0.0.2 from pool p: the Service keeps its previously assigned address",
  },
  "the second family is not to be had": {
    pools: { p: ["10.0.0.0/30"] },
    facts: { ...dualStack, ...holding("10.0.0.0") },
    reported: "True AutomaticPool: 10.0.0.0 from pool p: assigned automatically; no IPv6 range",
  },
  "no pools at all": { pools: {}, reported: "False NoPools: there are no address pools" },
  "no pool has one": {
    pools: {
      full: ["10.0.0.0/32"],
      "full-too": ["10.0.4.0/32"],
      six: ["fc00::/126"],
      manual: { addresses: ["10.0.1.0/24"], autoAssign: false },
      others: { addresses: ["10.0.2.0/24"], serviceAllocation: { namespaces: ["x"] } },
      labelled: {
        addresses: ["10.0.3.0/24"],
        serviceAllocation: { serviceSelectors: [{ matchLabels: { a: "b" } }] },
      },
      orphaned: {
        addresses: ["10.0.5.0/24"],
        serviceAllocation: { namespaceSelectors: [{ matchLabels: { no: "such" } }] },
      },
    },
    before: [service("ns/first"), service("ns/second")],
    reported:
      "False NoAddressAvailable: no pool can serve this Service. full, full-too: no free IPv4 address; " +
      "labelled: serviceAllocation does not match the Service's labels; " +
      "manual: autoAssign is false; orphaned: serviceAllocation matches no namespace; " +
      "others: serviceAllocation excludes namespace ns; six: no IPv4 range",
  },
  "both families or nothing": {
    pools: { four: ["10.0.0.0/30"], six: ["fc00::/126"], full: ["10.0.9.0/32", "fc00:9::/128"] },
    before: [service("ns/first", { ...dualStack, ipFamilyPolicy: "RequireDualStack" })],
    facts: { ...dualStack, ipFamilyPolicy: "RequireDualStack" },
    reported:
      "False NoAddressAvailable: no pool can serve this Service. four: no IPv6 range; full: no free IPv4 address and " +
      "no free IPv6 address; six: no IPv4 range",
  },
  "the requested pool is full": {
    pools: { p: ["10.0.0.0/32"] },
    before: [service("ns/first")],
    facts: requests("address-pool", "p"),
    reported: "False PoolExhausted: no available IPs in pool p",
  },
  "the requested pool does not exist": {
    facts: requests("address-pool", "nowhere"),
    reported: 'False UnknownPool: unknown pool "nowhere"',
  },
  "the requested pool is restricted to other Services": {
    pools: { p: { addresses: ["10.0.0.0/30"], serviceAllocation: { namespaces: ["x"] } } },
    facts: requests("address-pool", "p"),
    reported:
      "False PoolIncompatible: pool p not compatible for ip assignment: the pool is restricted to Services in namespace x",
  },
  "the requested address is in no pool": {
    facts: requests("loadBalancerIPs", "192.0.2.1"),
    reported: 'False AddressNotInPool: ["192.0.2.1"] is not allowed in config',
  },
  "the requested address is taken": {
    before: [service("ns/first", { loadBalancerIP: "10.0.0.1" })],
    facts: { loadBalancerIP: "10.0.0.1" },
    reported: `False SharingConflict: the address is in use by Service ns/first, and only Services with the same sharing key can share one`,
  },
  "its port is taken": {
    before: [service("ns/first", { loadBalancerIP: "10.0.0.1", ...requests("allow-shared-ip", "k") })],
    facts: { loadBalancerIP: "10.0.0.1", ...requests("allow-shared-ip", "k") },
    reported: 'False PortTaken: port TCP/80 is already in use on "10.0.0.1" by ns/first',
  },
  "an unreadable request beside an address": {
    facts: { ...holding("10.0.0.1"), loadBalancerIP: "nonsense" },
    reported:
      'False InvalidRequest: invalid spec.loadBalancerIP "nonsense"; the Service keeps 10.0.0.1 until the problem is fixed',
  },
  "no LoadBalancer any more": { facts: { ...holding("10.0.0.1"), type: "ClusterIP" }, reported: undefined },
}

for (const [name, { pools = both, before = [], facts, reported }] of Object.entries(cases))
  test(name, (t) => {
    const table = new AllocationTable(poolsOf(pools))
    for (const other of before) decideAllocation(other, table)
    const web = service("ns/web", facts)
    const { condition, ingress, pool } = decideAllocation(web, table).decision
    t.is(condition && `${condition.status} ${condition.reason}: ${condition.message}`, reported)

    // Further reconciles leave the written condition unchanged.
    const written = condition && { conditions: { [addressConditionType]: condition } }
    const annotations = { ...web.annotations, ...(pool && { "metallb.io/ip-allocated-from-pool": pool }) }
    const again = decideAllocation({ ...web, ...holding(...ingress), annotations, ...written }, table).decision
    t.deepEqual(again.condition, condition)
    t.false(again.hasChanged && web.type === "LoadBalancer")
  })

test("the condition names the rule that chose the pool", async (t) => {
  const rules: Partial<Record<AssignmentMethod, string>> = {
    "requested-addresses": "RequestedAddresses",
    "requested-pool": "RequestedPool",
    "pool-selects-service": "PinnedPool",
    automatic: "AutomaticPool",
    "second-ip-family": "AutomaticPool",
  }

  const allocation = fc.option(
    fc.record({
      priority: fc.nat(3),
      namespaces: fc.subarray(["ns", "x"]),
      serviceSelectors: fc.subarray([{ matchLabels: { a: "b" } }]),
    }),
    { nil: undefined },
  )
  const spec = fc.record({ autoAssign: fc.boolean(), serviceAllocation: allocation })
  const requestFields = fc.constantFrom({}, requests("address-pool", "p0"), requests("loadBalancerIPs", "10.0.1.1"))

  await fc.assert(
    fc.property(fc.array(spec, { maxLength: 3 }), requestFields, fc.boolean(), (specs, overrides, labelled) => {
      const named = specs.map(({ autoAssign, serviceAllocation }, i) => [
        `p${i}`,
        omitUndefined({ addresses: [`10.0.${i}.0/30`], autoAssign, serviceAllocation }),
      ])
      const pools = poolsOf(Object.fromEntries(named) as PoolSpecs)
      const web = service("ns/web", { ...overrides, labels: labelled ? { a: "b" } : {} })
      const { reasons, decision } = decideAllocation(web, new AllocationTable(pools))
      const assigned = reasons.find((reason) => reason.kind === "assigned")
      if (assigned === undefined) return decision.condition?.status === "False"
      const pool = pools.get(assigned.pool)
      return pool !== undefined && findAssignmentRule(web, pool) === rules[assigned.method]
    }),
  )
  t.pass()
})

test("a missing condition causes a write only if the Service lacks an address", (t) => {
  const condition = { status: "True", reason: "AutomaticPool", message: "m" } as const
  const bare = service("ns/web")
  t.false(needsConditionWrite(bare, condition, false))
  t.true(needsConditionWrite(bare, condition, true))
  t.true(needsConditionWrite(bare, { ...condition, status: "False" }, false))
  t.false(needsConditionWrite(bare, undefined, false))
  const reported = service("ns/web", { conditions: { [addressConditionType]: condition } })
  t.false(needsConditionWrite(reported, condition, true))
  t.true(needsConditionWrite(reported, undefined, false))
  t.true(needsConditionWrite(reported, { ...condition, message: "other" }, false))
})
