import type { Plan } from "../../../command/admin/planning/plan.ts"
import type { ServiceExplanation } from "../../../command/admin/planning/explain.ts"
import { community, pool, service, team } from "./objects.ts"
import type { Scenario } from "./scenario.ts"

const manual = { autoAssign: false }

export const commandScenarios: readonly Scenario[] = [
  {
    name: "`troupe plan` predicts the result of an apply",
    async run(t, cluster) {
      const { apply, ok, gets, waitForFailure, troupe } = cluster
      await apply(
        pool("q", ["198.51.100.0/30"], { serviceAllocation: { namespaces: [team] } }),
        pool("p", ["192.0.2.0/30"]),
        service("a"),
        service("b"),
        service("c", { metallbAnnotations: { loadBalancerIPs: "192.0.2.3" } }),
        service("blue", { namespace: team }),
        service("wants", { metallbAnnotations: { "address-pool": "r" } }),
      )
      await gets("a", ["192.0.2.0"])
      await gets("b", ["192.0.2.1"])
      await gets("blue", ["198.51.100.0"], team)
      await gets("c", ["192.0.2.3"])
      await waitForFailure("wants", /UnknownPool/)

      const change = cluster.file(
        "change.json",
        pool("p", ["192.0.2.1/32", "192.0.2.3/32"]),
        pool("q", ["198.51.100.0/30"]),
        pool("r", ["203.0.113.0/30"], manual),
        // Otherwise it would race with `a` for the first free address.
        service("new", { metallbAnnotations: { loadBalancerIPs: "198.51.100.3" } }),
      )
      const before = await cluster.seeAll()
      const planned = await troupe("plan", "-f", change, "--output", "json")
      t.is(planned.code, 0, planned.error)
      const { services, valid } = JSON.parse(planned.out) as Plan
      t.true(valid)
      // A plan writes nothing.
      t.deepEqual(await cluster.seeAll(), before)

      await ok(["apply", "-f", change])
      const expected = new Map([...before].map(([name, { addresses }]) => [name, addresses]))
      for (const { service: key, addresses } of services) {
        const name = key.split("/")[1] ?? ""
        t.deepEqual(addresses.before, expected.get(name) ?? [])
        expected.set(name, addresses.after)
      }
      t.true(services.some(({ service: key }) => key === "troupe-apps/wants"))
      for (const [name, addresses] of expected) await gets(name, addresses, name === "blue" ? team : undefined)
      const again = await troupe("plan", "-f", change, "--output", "json", "--exit-code")
      t.is(again.code, 0, again.out)
    },
  },
  {
    name: "`troupe config check` reads the cluster, and reports all errors",
    async run(t, { apply, troupe }) {
      await apply(pool("p", ["192.0.2.0/24"]))
      const good = await troupe("config", "check")
      t.is(good.code, 0, good.error)
      t.regex(good.out, /1 resource, mode native: valid/)
      await apply(
        pool("q", ["192.0.2.128/25"]),
        pool("r", ["nonsense"]),
        community("names", [{ name: "x", value: "1:2:3:4:5" }]),
      )
      const bad = await troupe("config", "check", "--output", "json")
      t.is(bad.code, 2)
      const { valid, findings } = JSON.parse(bad.out) as { valid: boolean; findings: readonly { text: string }[] }
      t.false(valid)
      const text = findings.map(({ text }) => text).join("\n")
      t.regex(text, /CIDR "192\.0\.2\.128\/25" in pool "q" overlaps with already defined CIDR "192\.0\.2\.0\/24"/)
      t.regex(text, /invalid CIDR "nonsense" in pool "r"/)
      t.regex(text, /parsing community "x"/)
    },
  },
  {
    name: "`troupe explain service` gives the same reasons as the Service",
    async run(t, { apply, gets, waitForFailure, troupe }) {
      await apply(pool("full", ["192.0.2.1/32"]), pool("manual", ["192.0.2.2/32"], manual), service("served"))
      await gets("served", ["192.0.2.1"])
      await apply(service("waits"))
      await waitForFailure("waits", /full: no free IPv4 address; manual: autoAssign is false$/)
      const explain = async (name: string) => {
        const { code, out, error } = await troupe("explain", "service", `troupe-apps/${name}`, "--output", "json")
        // No speaker runs here, so the assigned address is not announced.
        t.is(code, 2, error)
        return JSON.parse(out) as ServiceExplanation
      }
      const served = await explain("served")
      t.deepEqual([served.addresses, served.pool, served.allocation.state], [["192.0.2.1"], "full", "assigned"])
      const waits = await explain("waits")
      t.is(waits.allocation.state, "waiting")
      t.is(waits.allocation.due, undefined)
      t.deepEqual(waits.allocation.pools, [
        { pool: "full", result: "no available IPs in pool full" },
        { pool: "manual", result: "pool manual has autoAssign false" },
      ])
    },
  },
]
