import { writeFileSync } from "node:fs"
import path from "node:path"
import type { ExecutionContext } from "ava"
import { pollUntil } from "../../../lab/wait.ts"
import { timeoutMs } from "./daemons.ts"
import { apps, installNamespace, pool, service } from "./objects.ts"
import type { Scenario } from "./scenario.ts"
import { deployed, type ScenarioCluster } from "./cluster.ts"

/** Replaces the scenarios' controller with one that retains addresses. Returns a function that restarts it and returns the new one. */
async function enableRetention({ daemons }: ScenarioCluster) {
  await daemons.stopController()
  const start = async () => {
    const started = await daemons.start("controller", "--webhook-mode=disabled", "--address-retention=7d")
    await daemons.ready(started)
    return started
  }
  let controller = await start()
  return async (whileDown?: () => Promise<unknown>) => {
    await daemons.end(controller)
    await whileDown?.()
    controller = await start()
    return controller
  }
}

/** Waits until `count` Services have addresses, and returns the addresses by name. */
const assignments = ({ seeAll }: ScenarioCluster, count: number) =>
  pollUntil(`waiting for ${count} Services with an address`, timeoutMs, async () => {
    const assigned = [...(await seeAll())].filter(([, { addresses }]) => addresses.length > 0)
    return (
      assigned.length === count && Object.fromEntries(assigned.map(([name, { addresses }]) => [name, addresses.join()]))
    )
  })

const collection = { path: `/api/v1/namespaces/${apps}/services`, resource: "services" }

async function createShuffled({ request }: ScenarioCluster, names: readonly string[]): Promise<void> {
  const ranked = names.map((name) => ({ name, rank: Math.random() })).sort((a, b) => a.rank - b.rank)
  for (const { name } of ranked) await request({ ...collection, verb: "create", body: service(name) })
}

const deleteAll = ({ request }: ScenarioCluster, names: readonly string[]) =>
  Promise.all(names.map((name) => request({ ...collection, verb: "delete", path: `${collection.path}/${name}` })))

/** The simulation tier always runs 20 rounds. */
const rounds = Number(process.env["TROUPE_TEST_RETENTION_ROUNDS"] ?? 1)

async function restoreAddresses(t: ExecutionContext, cluster: ScenarioCluster): Promise<void> {
  const { apply, ok, troupe } = cluster
  const restart = await enableRetention(cluster)
  const names = Array.from({ length: 50 }, (_, i) => `s${i}`)
  const pools = [pool("a", ["192.0.2.0/28"]), pool("b", ["198.51.100.0/25"])]
  await apply(...pools)
  await createShuffled(cluster, names)
  const expected = await assignments(cluster, 50)
  for (let round = 0; round < rounds; round++) {
    await deleteAll(cluster, names)
    await restart()
    await createShuffled(cluster, names)
    t.deepEqual(await assignments(cluster, 50), expected, `round ${round}`)
  }

  await ok("delete crd ipaddresspools.metallb.io")
  await assignments(cluster, 0)
  await restart(async () => {
    await ok("apply --server-side -f -", deployed("crds/ipaddresspools.yaml"))
    await cluster.waitForCrds()
  })
  await apply(...pools.toReversed())
  t.deepEqual(await assignments(cluster, 50), expected, "after the CRD was recreated")

  const backup = path.join(cluster.directory, "addresses.txt")
  writeFileSync(backup, (await troupe("addresses", "export")).out)
  await deleteAll(cluster, names)
  const controller = await restart(() => ok(`delete configmap troupe-address-retention -n ${installNamespace}`))
  t.like(await troupe("addresses", "import", "-f", backup), { code: 0, out: "Imported 50 of 50 assignments.\n" })
  const planned = await troupe("plan", "-f", cluster.file("s7.json", service("s7")))
  t.regex(planned.out.replaceAll(/\s+/g, " "), new RegExp(`${expected["s7"]}\\b.*gets its previous address back`))
  // The ConfigMap has its own watch, so the Services could reach the controller first.
  await pollUntil("waiting for the controller to load the import", timeoutMs, async () =>
    /^troupe_retained_addresses 50$/m.test((await controller.debugGet("/metrics")) ?? ""),
  )
  await createShuffled(cluster, names)
  t.deepEqual(await assignments(cluster, 50), expected, "after the import")

  writeFileSync(backup, `${apps}/s1 203.0.113.1\n${apps}/other ${expected["s2"]}\n`)
  const skipped = await troupe("addresses", "import", "-f", backup)
  t.is(skipped.code, 2)
  t.regex(skipped.out, /s1: it already has .*\n.*other: \S+ is assigned to troupe-apps\/s2\.\nImported 0 of 2/)
}

export const retentionScenarios: readonly Scenario[] = [
  {
    name: "addresses are retained when Services or the CRD are recreated, and by export and import",
    needs: "disposable",
    run: restoreAddresses,
  },
]
