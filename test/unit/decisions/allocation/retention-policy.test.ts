import test from "ava"
import * as fc from "fast-check"
import type { ParsedService } from "../../../../config/objects.ts"
import type { Pool } from "../../../../config/snapshot.ts"
import { AllocationTable } from "../../../../decisions/allocation/allocation-table.ts"
import { findServiceAddresses } from "../../../../decisions/allocation/addresses-in-use.ts"
import { decideAllocation } from "../../../../decisions/allocation/decide.ts"
import { findPool } from "../../../../decisions/allocation/pool-index.ts"
import { ClaimTable } from "../../../../decisions/allocation/claim-table.ts"
import { getIpFamily, type Ip } from "../../../../protocols/ip.ts"
import { poolsOf } from "../../../support/pools.ts"
import { isNightly } from "../../../support/requires.ts"
import { dualStack, service } from "../../../support/service.ts"

const listAddresses = (pool: number) =>
  [`10.0.${pool}.0`, `10.0.${pool}.1`, `fc00:${pool}::`, `fc00:${pool}::1`] as Ip[]
const universe = [1, 2, 3, 4].flatMap(listAddresses)
const address = fc.constantFrom(...universe)

const poolSet = fc
  .array(
    fc.record({
      families: fc.constantFrom([0, 1], [0, 1], [0], [1]),
      autoAssign: fc.constantFrom(true, true, true, false),
      priority: fc.constantFrom(undefined, 0, 1, 1, 2),
      namespace: fc.constantFrom("ns", "ns", "ns", "other"),
    }),
    { minLength: 1, maxLength: 4 },
  )
  .map((specs) =>
    poolsOf(
      Object.fromEntries(
        specs.map(({ families, autoAssign, priority, namespace }, i) => [
          `p${i + 1}`,
          {
            addresses: families.map((family) => (family === 0 ? `10.0.${i + 1}.0/31` : `fc00:${i + 1}::/127`)),
            autoAssign,
            ...(priority !== undefined && { serviceAllocation: { priority, namespaces: [namespace] } }),
          },
        ]),
      ),
    ),
  )

const ipv6Only = { clusterIPs: ["fd00::1"], ipFamilies: ["IPv6"] }
const subject = fc
  .tuple(
    fc.constantFrom<Partial<ParsedService>>(
      {},
      ipv6Only,
      dualStack,
      { ...dualStack, ipFamilies: ["IPv6", "IPv4"] },
      { ...dualStack, ipFamilyPolicy: "RequireDualStack" },
    ),
    fc.constantFrom("", "", "", "p1", "p2"),
  )
  .map(([stack, pool]) => service("ns/web", { ...stack, annotations: { "metallb.io/address-pool": pool } }))

const records = fc.uniqueArray(
  fc.tuple(
    fc.constantFrom("ns/web", "ns/web", "ns/a", "ns/b", "other/a", "other/b", "other/c", "third/a"),
    fc.record({
      addresses: fc.oneof(
        fc.uniqueArray(address, { minLength: 1, maxLength: 2, selector: getIpFamily }),
        fc.constantFrom(1, 2, 3, 4).map((pool) => listAddresses(pool).filter((_, i) => i % 2 === 0)),
      ),
      sinceMs: fc.nat(100),
    }),
  ),
  { selector: ([key]) => key, maxLength: 7 },
)

const getRank = (pool: Pool | undefined) => pool && (pool.allocation?.priority ?? "open")

test("retention and other Services' external IPs change neither the rank of the pool nor the families", async (t) => {
  const some = fc.uniqueArray(address, { maxLength: 8 })
  const seen = { restored: 0, steered: 0 }
  const property = fc.property(poolSet, subject, records, some, some, (pools, web, stored, taken, externalIPs) => {
    const decide = (isPlain: boolean) => {
      const table = new AllocationTable(pools)
      for (const ip of taken)
        table.adopt({ terms: { key: `x/${ip}`, ports: [], sharing: "", backend: "" }, addresses: [ip] })
      const claims = new ClaimTable(isPlain ? 0 : 1_000)
      claims.setPools(pools)
      const retained = stored.map(([key, claim]) => [key, [{ ...claim, cause: "retained" }]] as const)
      claims.retention.merge(new Map(), new Map(retained), 100)
      if (!isPlain) claims.setKnownUses("x/y", findServiceAddresses(service("x/y", { externalIPs }), ""))
      table.reserve(claims.takeChanges())
      return decideAllocation(web, table, claims.getHints(web, 100)).decision.ingress as readonly Ip[]
    }
    const [plain, actual] = [decide(true), decide(false)]
    const own = new Map(stored).get("ns/web")?.addresses
    if (own?.every((ip) => actual.includes(ip))) return void seen.restored++
    if (plain.join() !== actual.join()) seen.steered++
    const describe = (ips: readonly Ip[]) =>
      ips
        .map((ip) => `${getIpFamily(ip)} ${getRank(findPool(pools, [ip]))}`)
        .sort()
        .join()
    return describe(plain) === describe(actual)
  })
  const numRuns = isNightly ? 3_000 : 600
  await fc.assert(property, { numRuns })
  t.true(seen.restored > numRuns / 100 && seen.steered > numRuns / 20, JSON.stringify(seen))
})
