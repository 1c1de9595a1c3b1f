import { getObjectAt } from "../../../common/json.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { dualStack, installNamespace, pool, service } from "./objects.ts"
import type { Scenario } from "./scenario.ts"
import { timeoutMs } from "./daemons.ts"
import type { ScenarioCluster } from "./cluster.ts"

const manual = { autoAssign: false }

/** Waits until `kubectl get configurationstate` shows this result for the controller. */
const configuration = ({ custom }: ScenarioCluster, result: "Valid" | "Invalid") =>
  pollUntil(`waiting for the configuration to be ${result}`, timeoutMs, async () => {
    const status = getObjectAt(await custom("configurationstates", "controller"), "status")
    return status["result"] === result ? status : undefined
  })

const stale = async ({ daemons }: ScenarioCluster): Promise<string | undefined> =>
  /^metallb_k8s_client_config_stale_bool (\d)$/m.exec((await daemons.controller.debugGet("/metrics")) ?? "")?.[1]

/** Waits until the status of a pool shows `assigned` IPv4 addresses, and returns the number of available ones. */
export const waitForPoolStatus = ({ custom }: ScenarioCluster, name: string, assigned: number) =>
  pollUntil(`waiting for the status of pool ${name}`, timeoutMs, async () => {
    const status = getObjectAt(await custom("ipaddresspools", name), "status")
    return status["assignedIPv4"] === assigned ? status["availableIPv4"] : undefined
  })

export const poolScenarios: readonly Scenario[] = [
  {
    name: "all Services keep their addresses when a pool grows, is split and is renamed",
    async run(t, { apply, gets, waitForCondition, ok }) {
      await apply(pool("p", ["192.0.2.0/31"]), service("a"), service("b"), service("waits"))
      await gets("a", ["192.0.2.0"])
      await gets("b", ["192.0.2.1"])
      await apply(pool("p", ["192.0.2.0/30"]))
      await gets("waits", ["192.0.2.2"])
      // Replace one pool by two with other names, without a gap. Overlapping pools make the whole configuration invalid, so
      // the old pool stays active until it is deleted.
      await apply(pool("low", ["192.0.2.0/31"]), pool("high", ["192.0.2.2/31"]))
      await ok(["delete", "ipaddresspool", "p", "-n", installNamespace])
      t.deepEqual((await waitForCondition("a", / from pool low/)).addresses, ["192.0.2.0"])
      t.deepEqual((await waitForCondition("b", / from pool low/)).addresses, ["192.0.2.1"])
      t.is((await waitForCondition("waits", / from pool high/)).pool, "high")
    },
  },
  {
    name: "when a pool shrinks, excludes a Service or is deleted, only the affected Services move",
    async run(t, { apply, gets, see, waitForCondition, event, waitForFailure, ok }) {
      await apply(pool("p", ["192.0.2.0/30"]), pool("other", ["198.51.100.0/24"], manual))
      await apply(service("stays", { metallbAnnotations: { loadBalancerIPs: "192.0.2.0" } }), service("moves"))
      await gets("moves", ["192.0.2.1"])
      await apply(pool("p", ["192.0.2.0/32", "192.0.2.3/32"]))
      await gets("moves", ["192.0.2.3"])
      await event(
        "moves",
        'Normal ClearAssignment: current IP for "troupe-apps/moves" not allowed by config, will attempt for new IP assignment: ["192.0.2.1"] is not allowed in config',
      )
      t.deepEqual((await see("stays")).addresses, ["192.0.2.0"])
      // Disabling autoAssign takes no address away.
      await apply(pool("p", ["192.0.2.0/32", "192.0.2.3/32"], manual))
      await waitForCondition("moves", /^True KeptAddress/)
      t.deepEqual((await see("moves")).addresses, ["192.0.2.3"])
      // The pool excludes this namespace, so the Service waits if there is no other pool.
      await apply(pool("p", ["192.0.2.0/32", "192.0.2.3/32"], { serviceAllocation: { namespaces: ["elsewhere"] } }))
      t.is((await waitForFailure("moves", /p: serviceAllocation excludes namespace troupe-apps/)).pool, undefined)
      await gets("stays", [])
      await apply(pool("other", ["198.51.100.0/24"]))
      await gets("moves", ["198.51.100.0"])
      await ok(["delete", "ipaddresspool", "--all", "-n", installNamespace])
      await gets("moves", [])
      await waitForFailure("moves", /NoPools/)
    },
  },
  {
    name: "a waiting Service gets an address that is released by a deletion, a type change or a new request",
    async run(t, { apply, gets, see, waitForFailure, ok }) {
      await apply(pool("p", ["192.0.2.1/32"]), pool("manual", ["192.0.2.2/32"], manual), service("a"))
      await gets("a", ["192.0.2.1"])
      await apply(service("b"))
      await waitForFailure("b", /manual: autoAssign is false; p: no free IPv4 address/)
      await ok(["delete", "service", "a", "-n", "troupe-apps"])
      await gets("b", ["192.0.2.1"])
      await apply(service("c"))
      await waitForFailure("c", /NoAddressAvailable/)
      await apply(service("b", { spec: { type: "ClusterIP" } }))
      await gets("c", ["192.0.2.1"])
      await pollUntil("waiting for b to lose its pool", timeoutMs, async () => (await see("b")).pool === undefined)
      t.deepEqual((await see("b")).addresses, [])
      await apply(service("d"))
      await waitForFailure("d", /NoAddressAvailable/)
      await apply(service("c", { metallbAnnotations: { "address-pool": "manual" } }))
      await gets("c", ["192.0.2.2"])
      await gets("d", ["192.0.2.1"])
    },
  },
  {
    name: "a pool's status follows its usage, and is restored if edited",
    async run(t, cluster) {
      const { apply, request, ok } = cluster
      // A recreated pool shows the status of its predecessor for a moment, so no other scenario uses this name.
      await apply(pool("counted", ["192.0.2.0/29"]), service("a"), service("b"))
      t.is(await waitForPoolStatus(cluster, "counted", 2), 6)
      await ok(["delete", "service", "a", "-n", "troupe-apps"])
      t.is(await waitForPoolStatus(cluster, "counted", 1), 7)
      await request({
        verb: "patch",
        path: `/apis/metallb.io/v1beta1/namespaces/${installNamespace}/ipaddresspools/counted/status`,
        resource: "ipaddresspools/status",
        contentType: "application/merge-patch+json",
        body: { status: { assignedIPv4: 99 } },
      })
      t.is(await waitForPoolStatus(cluster, "counted", 1), 7)
    },
  },
  {
    name: "an invalid configuration is reported, and the last valid one stays active",
    async run(t, cluster) {
      const { apply, gets, ok } = cluster
      await apply(pool("p", ["192.0.2.0/29"]), service("before"))
      await gets("before", ["192.0.2.0"])
      await configuration(cluster, "Valid")
      t.is(await stale(cluster), "0")
      await apply(pool("q", ["192.0.2.4/30"]))
      const { errorSummary, conditions } = await configuration(cluster, "Invalid")
      const error =
        'parsing address pool q: CIDR "192.0.2.4/30" in pool "q" overlaps with already defined CIDR "192.0.2.0/29"'
      t.true(String(errorSummary).startsWith("configuration error: "))
      t.true(String(errorSummary).includes(error.slice("parsing address pool q: ".length)), String(errorSummary))
      t.like((conditions as object[])[0], {
        type: "poolReconcilerValid",
        status: "False",
        reason: "ConfigurationError",
      })
      t.is(await stale(cluster), "1")
      t.regex(
        await ok(["get", "configurationstates", "-n", installNamespace]),
        /controller +Invalid +configuration error: /,
      )
      await apply(service("meanwhile"))
      await gets("meanwhile", ["192.0.2.1"])
      // Restoring the previous configuration makes it valid again.
      await ok(["delete", "ipaddresspool", "q", "-n", installNamespace])
      t.is((await configuration(cluster, "Valid"))["errorSummary"] ?? "", "")
      t.is(await stale(cluster), "0")
    },
  },
  {
    name: "a restarted controller adopts all addresses without a write",
    async run(t, cluster) {
      const { apply, gets, waitForCondition, waitForFailure, seeAll } = cluster
      const shared = (port: number) => ({
        metallbAnnotations: { loadBalancerIPs: "192.0.2.9", "allow-shared-ip": "k" },
        spec: { ports: [{ port }] },
      })
      await apply(
        pool("p", ["192.0.2.8/29", "2001:db8::/126"]),
        pool("old", ["198.51.100.0/31"]),
        pool("spare", ["203.0.113.1/32"], manual),
        service("s1", shared(80)),
        service("s2", shared(81)),
        service("asked", { metallbAnnotations: { loadBalancerIPs: "192.0.2.12" } }),
        service("impossible", { metallbAnnotations: { loadBalancerIPs: "203.0.113.2" } }),
      )
      for (const name of ["s1", "s2", "asked"]) await waitForCondition(name, /^True/)
      await waitForFailure("impossible", /AddressNotInPool/)

      await apply(
        service("both", dualStack("RequireDualStack")),
        service("pinned", { metallbAnnotations: { "address-pool": "p" } }),
        ...Array.from({ length: 6 }, (_, i) => service(`plain-${i}`)),
      )
      for (const name of ["both", "pinned"]) await waitForCondition(name, /^True/)
      for (let i = 0; i < 6; i++) await waitForCondition(`plain-${i}`, /^True/)

      // Disabling autoAssign does not affect existing assignments.
      await apply(pool("old", ["198.51.100.0/31"], manual))
      const kept = await seeAll().then((all) => [...all].filter(([, { pool: from }]) => from === "old"))
      t.is(kept.length, 2)
      for (const [name] of kept) await waitForCondition(name, /KeptAddress/)
      const before = new Map(await seeAll())

      await cluster.daemons.stopController()
      await cluster.daemons.startController()
      // The sentinel is written after any other pending write.
      await apply(service("sentinel", { metallbAnnotations: { "address-pool": "spare" } }))
      await gets("sentinel", ["203.0.113.1"])
      const after = new Map(await seeAll())
      after.delete("sentinel")
      // A new leader writes to a Service without an address, to void its predecessor's writes.
      for (const all of [before, after]) all.delete("impossible")
      t.deepEqual(after, before)
      await waitForFailure("impossible", /AddressNotInPool/)
    },
  },
  {
    name: "pool changes during a controller outage are applied at start",
    async run(t, cluster) {
      const { apply, gets, see } = cluster
      await apply(pool("p", ["192.0.2.0/30"]), service("a"), service("b"))
      await gets("b", ["192.0.2.1"])
      await cluster.daemons.stopController("SIGKILL")
      // Existing valid addresses are adopted before any new one is assigned.
      await apply(pool("p", ["192.0.2.1/32", "192.0.2.2/32"]), service("a0-newcomer"))
      await cluster.daemons.startController()
      await gets("b", ["192.0.2.1"])
      const others = async () =>
        (await Promise.all([see("a"), see("a0-newcomer")])).flatMap(({ addresses }) => addresses)
      // The Service a keeps its address for a while, in case a pool gets the range again.
      await pollUntil("waiting for a to lose its address", timeoutMs, async () => {
        const addresses = await others()
        return addresses.includes("192.0.2.2") && !addresses.includes("192.0.2.0")
      })
      t.deepEqual(await others(), ["192.0.2.2"])
    },
  },
]
