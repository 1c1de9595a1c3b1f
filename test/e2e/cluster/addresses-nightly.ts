// An address stays with its Service: pools in use are renamed and split, and a full pool is restored in three orders.
import assert from "node:assert/strict"
import { writeFile } from "node:fs/promises"
import { setTimeout } from "node:timers/promises"
import { graceMs } from "../../../decisions/allocation/claim.ts"
import type { Service } from "../../../kubernetes/objects.ts"
import { buildLabConfiguration, buildService, systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForService } from "../../dev-cluster/demo.ts"
import { buildDemoDeployment, installTroupe } from "../../dev-cluster/troupe.ts"
import { createTroupeRunner, holdConnections } from "./client.ts"

const say = (line: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)
const cluster = await startCluster({ name: "addresses", nodes: 2, onProgress: say })
const troupe = createTroupeRunner(cluster)
const inSystem = (...args: readonly string[]) => cluster.kubectl(["--namespace", systemNamespace, ...args])

const buildResource = (kind: string, name: string, spec: object, labels = {}) => ({
  apiVersion: "metallb.io/v1beta1",
  kind,
  metadata: { name, namespace: systemNamespace, labels },
  spec,
})
const buildPool = (name: string, protocol: "layer2" | "bgp", range: string) =>
  buildResource("IPAddressPool", name, { addresses: [range], autoAssign: protocol === "layer2" }, { protocol })
const selecting = (protocol: string) => ({ ipAddressPoolSelectors: [{ matchLabels: { protocol } }] })

async function listServices(): Promise<readonly Service[]> {
  const json = await cluster.kubectl(["get", "services", "--field-selector=metadata.name!=kubernetes", "--output=json"])
  return (JSON.parse(json) as { items: Service[] }).items
}

/** Waits until `count` Services have an address, and returns the addresses by name. */
const readAddresses = (count: number) =>
  pollUntil(`waiting for ${count} Services with an address`, 90_000, async () => {
    const entries = (await listServices()).flatMap(
      ({ metadata, status }) => status?.loadBalancer?.ingress?.map(({ ip }) => [metadata?.name ?? "", ip ?? ""]) ?? [],
    )
    return entries.length === count && (Object.fromEntries(entries) as Record<string, string>)
  })

/** Takes the ranges out of their pools for five seconds, and watches until a Service without a pool would have moved. */
async function editPools(title: string, takeOut: () => Promise<unknown>, putBack: () => Promise<unknown>) {
  const before = await readAddresses(8)
  const ips = ["s0", "s5", "named", "routed"].map((name) => before[name] ?? "")
  const reports = await holdConnections(cluster, title, ips, async () => {
    await takeOut()
    await setTimeout(5_000)
    await putBack()
    await setTimeout(graceMs)
  })
  assert.deepEqual(
    reports.flatMap(({ failures }) => failures),
    [],
  )
  assert.deepEqual(await readAddresses(8), before)
  say(`${title}: ${reports.reduce((sum, { requests }) => sum + requests, 0)} requests on new connections, none failed`)
}

/** Leaves what a new cluster has after the installation: no Services, no pools and no records. */
async function loseEverything(): Promise<void> {
  const scale = (replicas: number) => inSystem("scale", "deployment/metallb-controller", `--replicas=${replicas}`)
  await scale(0)
  await inSystem("wait", "--for=delete", "pods", "--selector=app.kubernetes.io/component=controller", "--timeout=60s")
  await cluster.kubectl(["delete", "services", "--field-selector=metadata.name!=kubernetes"])
  await inSystem("delete", "ipaddresspools", "--all")
  await inSystem("delete", "configmap", "troupe-address-retention")
  await scale(1)
  await inSystem("rollout", "status", "deployment/metallb-controller")
  const isAdmitting = () =>
    cluster.kubectl(["apply", "--dry-run=server", "--filename=-"], { input: JSON.stringify(full) })
  await pollUntil("waiting for the webhook", 60_000, () => isAdmitting().catch(() => false))
}

const full = buildPool("full", "layer2", "192.0.2.200-192.0.2.206")
const names = ["s0", "s1", "s2", "s3", "s4", "s5", "s6"]

try {
  await installTroupe(cluster)
  await cluster.apply([
    buildDemoDeployment(2),
    ...buildLabConfiguration(cluster.layout).filter(({ kind }) => kind === "BGPPeer"),
    buildResource("L2Advertisement", "all", selecting("layer2")),
    buildResource("BGPAdvertisement", "all", selecting("bgp")),
    buildPool("lan", "layer2", "192.0.2.200-192.0.2.206"),
    buildPool("wan", "bgp", "198.51.100.1-198.51.100.2"),
    ...names.slice(0, 6).map((name) => buildService(name)),
    buildService("named", "lan"),
    buildService("routed", "wan"),
  ])
  for (const ip of Object.values(await readAddresses(8))) await waitForService(cluster, ip)

  await editPools(
    "renamed",
    () => inSystem("delete", "ipaddresspools", "lan", "wan"),
    () =>
      cluster.apply([
        buildPool("office", "layer2", "192.0.2.200-192.0.2.206"),
        buildPool("uplink", "bgp", "198.51.100.1-198.51.100.2"),
      ]),
  )
  await editPools(
    "split",
    () =>
      cluster.apply([
        buildPool("office", "layer2", "192.0.2.200-192.0.2.202"),
        buildPool("uplink", "bgp", "198.51.100.2/32"),
      ]),
    () =>
      cluster.apply([
        buildPool("annex", "layer2", "192.0.2.203-192.0.2.206"),
        buildPool("backup", "bgp", "198.51.100.1/32"),
      ]),
  )

  await loseEverything()
  await cluster.apply([full, ...names.map((name) => buildService(name))])
  const saved = await readAddresses(names.length)
  const file = `${cluster.layout.directory}/addresses.txt`
  await writeFile(file, (await troupe("addresses", "export")).out)
  const withNotes = (await listServices()).map(({ metadata }) => ({
    ...buildService(""),
    metadata: { name: metadata?.name, namespace: "default", annotations: metadata?.annotations },
  }))

  const importRecords = async () => assert.equal((await troupe("addresses", "import", "-f", file)).code, 0)
  const create = (...services: readonly string[]) => cluster.apply(services.map((name) => buildService(name)))
  const orders = {
    "the records, the pool, a new Service, the Services backwards": async () => {
      await importRecords()
      await cluster.apply([full])
      await create("newcomer", ...names.toReversed())
    },
    "some Services, the records, the pool, the other Services": async () => {
      await create("s6", "s2", "s4")
      await importRecords()
      await cluster.apply([full])
      await create("s5", "s0", "s3", "s1")
    },
    "the pool, and the Services as a backup tool has them, without the records": () =>
      cluster.apply([full, ...withNotes.toReversed()]),
  }
  for (const [order, restore] of Object.entries(orders)) {
    await loseEverything()
    await restore()
    assert.deepEqual(await readAddresses(names.length), saved, order)
    for (const ip of Object.values(saved)) await waitForService(cluster, ip)
    say(`${order}: all ${names.length} Services answer at their addresses`)
  }
} finally {
  await cluster.stop()
}
