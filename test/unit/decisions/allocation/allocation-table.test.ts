import test from "ava"
import * as fc from "fast-check"
import { AllocationTable } from "../../../../decisions/allocation/allocation-table.ts"
import { checkPoolAccess } from "../../../../decisions/allocation/compatibility.ts"
import { decideAllocation } from "../../../../decisions/allocation/decide.ts"
import { prefersDualStack, hasSameAddresses } from "../../../../decisions/allocation/families.ts"
import { FreeAddressIndex } from "../../../../decisions/allocation/free-space.ts"
import {
  parseRequestedAddresses,
  getRequestedPool,
  getSharingConstraints,
} from "../../../../decisions/allocation/request.ts"
import { withMainOnly } from "../../../../config/additional-ips.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import { parseIp } from "../../../../protocols/ip.ts"
import { arbitraryPools, arbitraryService, serviceKeys } from "../../../support/arbitrary-cluster.ts"
import { ReferenceTable } from "../../../support/reference-table.ts"
import { poolsOf } from "../../../support/pools.ts"
import { isNightly } from "../../../support/requires.ts"
import { asWritten, holding } from "../../../support/service.ts"

type Step =
  | { readonly kind: "service"; readonly service: ParsedService }
  | { readonly kind: "delete"; readonly key: string }
  | { readonly kind: "pools"; readonly pools: Parameters<typeof poolsOf>[0] }

const steps: fc.Arbitrary<Step[]> = fc.array(
  fc.oneof(
    { weight: 6, arbitrary: arbitraryService.map((service): Step => ({ kind: "service", service })) },
    { weight: 1, arbitrary: fc.constantFrom(...serviceKeys).map((key): Step => ({ kind: "delete", key })) },
    { weight: 1, arbitrary: arbitraryPools.map((pools): Step => ({ kind: "pools", pools })) },
  ),
  { maxLength: 25 },
)

test("for any changes, the table matches the reference, valid addresses are kept, and one reconcile converges", async (t) => {
  const run = (first: Parameters<typeof poolsOf>[0], sequence: readonly Step[]) => {
    const table = new AllocationTable(poolsOf(first))
    const naive = new ReferenceTable(poolsOf(first))
    const services = new Map<string, ParsedService>()

    const reconcile = (facts: ParsedService) => {
      const present = withMainOnly(facts).ingress.map(({ ip }) => ip)
      const mayKeep = keepable(withMainOnly(facts), naive)
      const expected = decideAllocation(facts, naive).decision
      const { decision } = decideAllocation(facts, table)
      t.deepEqual(decision.ingress, expected.ingress)
      t.deepEqual(decision.annotations, expected.annotations)
      t.is(decision.state, expected.state)
      if (mayKeep) t.deepEqual(decision.ingress.slice(0, present.length), present)

      // The reconcile after the status write must change nothing.
      const again = decideAllocation(asWritten(facts, decision), table).decision
      t.deepEqual(again.ingress, decision.ingress)
      t.false(again.hasChanged)
      services.set(facts.key, { ...facts, ...holding(...decision.ingress) })
      assertNoDuplicates(table)
    }

    for (const step of sequence) {
      if (step.kind === "service") {
        const present = services.get(step.service.key)?.ingress ?? []
        reconcile({ ...step.service, ingress: present })
      } else if (step.kind === "delete") {
        services.delete(step.key)
        t.is(
          table.release(step.key),
          naive.entries.some(({ terms }) => terms.key === step.key),
        )
        naive.handle({ kind: "release", key: step.key })
      } else {
        table.reconfigure(poolsOf(step.pools))
        naive.reconfigure(poolsOf(step.pools))
        for (const facts of services.values()) reconcile(facts)
      }
      const counted = [...table.getCounters().values()].reduce((n, c) => n + c.assigned.ipv4 + c.assigned.ipv6, 0n)
      t.is(counted, BigInt(new Set(naive.entries.flatMap(({ addresses }) => addresses)).size))
    }
  }

  const assertNoDuplicates = (table: AllocationTable) => {
    const held = serviceKeys.flatMap((key) => table.getAssignment(key) ?? [])
    for (const a of held)
      for (const b of held) {
        if (a.terms.key >= b.terms.key || !a.addresses.some((ip) => b.addresses.includes(ip))) continue
        t.not(a.terms.sharing, "")
        t.is(a.terms.sharing, b.terms.sharing)
        t.is(a.terms.backend, b.terms.backend)
        t.false(a.terms.ports.some((port) => b.terms.ports.includes(port)))
      }
  }

  await fc.assert(fc.property(arbitraryPools, steps, run), { numRuns: isNightly ? 400 : 40 })
})

const statuses = [
  "",
  "10.0.0.1",
  "10.0.0.3",
  "fc00::1",
  "fc00::3",
  "10.0.0.1 fc00::1",
  "fc00::1 10.0.0.3",
  "10.0.0.3 10.0.0.1",
  "10.0.0.2 fc00::2 10.0.0.4 fc00::1",
  "bad",
]
const arbitraryStatus = fc.constantFrom(...statuses).map((text) => holding(...text.split(" ").filter(Boolean)))

test("for any status, one reconcile converges and a restart changes nothing", async (t) => {
  const run = (specs: Parameters<typeof poolsOf>[0], others: readonly ParsedService[], one: ParsedService) => {
    const table = new AllocationTable(poolsOf(specs))
    for (const other of others) if (other.key !== one.key) decideAllocation(other, table)
    const first = decideAllocation(one, table).decision
    const written = asWritten(one, first)
    for (const again of [
      decideAllocation(written, table).decision,
      decideAllocation(written, restarted(table, one.key)).decision,
    ]) {
      t.deepEqual(again.ingress, first.ingress)
      t.false(again.hasChanged)
    }
  }
  /** Returns a table in which all other Services are adopted. */
  const restarted = (table: AllocationTable, except: string) => {
    const next = new AllocationTable(table.pools)
    for (const key of serviceKeys) {
      const held = key === except ? undefined : table.getAssignment(key)
      if (held !== undefined) next.adopt(held)
    }
    return next
  }
  const one = fc.tuple(arbitraryService, arbitraryStatus).map(([facts, status]) => ({ ...facts, ...status }))
  await fc.assert(fc.property(arbitraryPools, fc.array(arbitraryService, { maxLength: 2 }), one, run), {
    numRuns: isNightly ? 5_000 : 200,
  })
})

/**
 * An independent statement of when a Service keeps its addresses: pool, sharing terms, family and request must allow
 * it.
 */
function keepable(facts: ParsedService, naive: ReferenceTable): boolean {
  const addresses = facts.ingress.flatMap(({ ip }) => parseIp(ip) ?? [])
  const owner = [...naive.pools.values()].find((pool) => addresses.every((ip) => naive.usable(pool, ip)))
  const requestFields = parseRequestedAddresses(facts)
  const wanted = facts.clusterIPs.length
  return (
    addresses.length > 0 &&
    facts.type === "LoadBalancer" &&
    owner !== undefined &&
    checkPoolAccess(owner, facts) === undefined &&
    addresses.every((ip) => naive.may(getSharingConstraints(facts), ip)) &&
    (addresses.length === wanted || (wanted === 2 && prefersDualStack(facts))) &&
    (wanted === 2 || addresses[0]?.includes(":") === facts.clusterIPs[0]?.includes(":")) &&
    ["", owner.name].includes(getRequestedPool(facts)) &&
    (!requestFields.ok || requestFields.value.length === 0 || hasSameAddresses(requestFields.value, addresses))
  )
}

test("FreeAddressIndex returns the lowest free address after any sequence of changes", async (t) => {
  const operation = fc.record({ number: fc.bigInt(10n, 30n), take: fc.boolean() })
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 80 }), (operations) => {
      const usable = (n: bigint) => n % 7n !== 0n
      const space = new FreeAddressIndex(10n, 30n, usable)
      const taken = new Set<bigint>()
      for (const { number, take } of operations) {
        if (take) space.take(number)
        else space.free(number)
        if (take) taken.add(number)
        else taken.delete(number)
        let lowest: bigint | undefined
        for (let n = 30n; n >= 10n; n--) if (usable(n) && !taken.has(n)) lowest = n
        t.is(space.findLowest(), lowest)
      }
    }),
  )
})
