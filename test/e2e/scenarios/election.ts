import { getObjectAt, asString } from "../../../common/json.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { installNamespace, pool, service } from "./objects.ts"
import type { Scenario } from "./scenario.ts"
import { timeoutMs } from "./daemons.ts"

const lease = `/apis/coordination.k8s.io/v1/namespaces/${installNamespace}/leases/troupe-controller`

export const electionScenarios: readonly Scenario[] = [
  {
    name: "the standby takes over from a killed leader, and no address changes",
    async run(t, cluster) {
      const { apply, gets, seeAll, read } = cluster
      const holder = async () => asString(getObjectAt(await read(lease), "spec")["holderIdentity"])
      const leads = async () =>
        /^troupe_leader (\d)$/m.exec((await cluster.daemons.controller.debugGet("/metrics")) ?? "")?.[1]
      const names = Array.from({ length: 12 }, (_, i) => `s${i}`)
      await apply(pool("p", ["192.0.2.0/26"]), ...names.map((name) => service(name)))
      await pollUntil("waiting for an address for every Service", timeoutMs, async () =>
        [...(await seeAll()).values()].every(({ addresses }) => addresses.length === 1),
      )
      const before = await seeAll()
      const first = await holder()
      t.is(await leads(), "1")
      const standby = await cluster.daemons.start("controller", "--webhook-mode=disabled", "--pod-name=standby")
      await cluster.daemons.ready(standby, "standby")
      // The standby has its caches but no allocator.
      t.false((await standby.debugGet("/debug/actors"))?.includes("/controller/allocator"))

      await cluster.daemons.stopController("SIGKILL")
      const killedMs = performance.now()
      cluster.daemons.adopt(standby)
      await apply(service("late"))
      await gets("late", ["192.0.2.12"])
      t.log(`an address ${Math.round(performance.now() - killedMs)} ms after the kill, with a lease of 6 s`)
      t.regex(await holder(), /^standby_/)
      t.not(await holder(), first)
      await pollUntil("waiting for the metric", timeoutMs, async () => (await leads()) === "1")
      const after = new Map(await seeAll())
      after.delete("late")
      t.deepEqual(after, new Map(before))

      // A graceful stop releases the Lease, so the standby need not wait for it to expire.
      await cluster.daemons.stopController()
      t.is(await holder(), "")
    },
  },
]
