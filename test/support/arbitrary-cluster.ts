import * as fc from "fast-check"
import type { ParsedService } from "../../config/objects.ts"
import { compileConfiguration } from "../../config/compile.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { nothing } from "./configuration.ts"
import { type PoolSpecs, poolResourcesOf } from "./pools.ts"
import { dualStack, service } from "./service.ts"

/** Small ranges, so that Services compete for addresses. */
const entries = ["10.0.0.0/31", "10.0.0.2-10.0.0.4", "10.0.0.254-10.0.1.1", "fc00::/127", "fc00::2/127"]

export const arbitraryPools: fc.Arbitrary<PoolSpecs> = fc
  .dictionary(
    fc.constantFrom("a", "b", "c"),
    fc.record({
      addresses: fc.subarray(entries, { minLength: 1 }),
      autoAssign: fc.boolean(),
      avoidBuggyIPs: fc.boolean(),
      marks: fc.constantFrom({}, { "allow-additional-ips": "true" }),
      pinned: fc.constantFrom(undefined, {}, { namespaces: ["x"] }, { priority: 5 }),
    }),
    { noNullPrototype: true },
  )
  .map((pools) =>
    Object.fromEntries(
      Object.entries(pools).map(([name, { pinned, ...spec }]) => [
        name,
        omitUndefined({ ...spec, serviceAllocation: pinned }),
      ]),
    ),
  )
  .filter((specs) => compileConfiguration({ ...nothing, pools: poolResourcesOf(specs) }).ok)

export const serviceKeys = ["x/1", "x/2", "y/1", "y/2", "y/3"]

const families: fc.Arbitrary<Partial<ParsedService>> = fc.constantFrom<Partial<ParsedService>>(
  {},
  {},
  { clusterIPs: ["fd00::1"], ipFamilies: ["IPv6"] },
  dualStack,
  { ...dualStack, ipFamilies: ["IPv6", "IPv4"] },
  { ...dualStack, ipFamilyPolicy: "RequireDualStack" },
)

export const arbitraryService: fc.Arbitrary<ParsedService> = fc
  .record({
    key: fc.constantFrom(...serviceKeys),
    family: families,
    port: fc.constantFrom(80, 81),
    sharing: fc.constantFrom("", "", "k"),
    local: fc.boolean(),
    pool: fc.constantFrom("", "", "", "", "a", "a,b", "nope"),
    addresses: fc.constantFrom("", "", "", "10.0.0.1", "10.0.0.3", "fc00::1", "10.0.0.1,fc00::1", "bad"),
    additional: fc.constantFrom("", "", "", "10.0.0.0", "10.0.0.1", "10.0.0.3,bad,10.0.0.2", "fc00::1,10.0.0.4"),
    type: fc.constantFrom("LoadBalancer", "LoadBalancer", "LoadBalancer", "ClusterIP"),
  })
  .map(({ key, family, port, sharing, local, pool, addresses, additional, type }) =>
    service(key, {
      ...family,
      type,
      ports: [{ protocol: "TCP", port }],
      externalTrafficPolicy: local ? "Local" : "Cluster",
      selector: { app: "same" },
      annotations: {
        ...(sharing && { "metallb.io/allow-shared-ip": sharing }),
        ...(pool && { "metallb.io/address-pool": pool }),
        ...(addresses && { "metallb.io/loadBalancerIPs": addresses }),
        ...(additional && { "troupe.dev/additional-ips": additional }),
      },
    }),
  )
