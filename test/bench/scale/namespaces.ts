// Measures the daemons among many namespaces. Each has a Service, and a pool selects five of them by label. The programs take turns.
import { setTimeout } from "node:timers/promises"
import type { LabObject } from "../../../lab/kube.ts"
import { buildLayer2Pool, buildService } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import type { Program } from "../../support/bundled/program.ts"
import type { BenchCluster } from "./cluster.ts"
import { type Daemon, startDaemon } from "./daemon.ts"

export interface NamespacesOptions {
  readonly programs: readonly Program[]
  /** The numbers of namespaces, in rising order. There is a Node for each twenty. */
  readonly namespaces: readonly number[]
  readonly runs: number
  readonly record: (row: string, daemon: Daemon, value: number) => void
}

const perPool = 5
const changesPerRun = 5

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)
const toAddress = (pool: number, host: number) => `172.${16 + (pool >> 8)}.${pool & 255}.${host}`

const buildTenant = (name: string, pool: number): LabObject => ({
  apiVersion: "v1",
  kind: "Namespace",
  metadata: { name, labels: { team: `team-${pool}` } },
})

function buildPool(pool: number): readonly LabObject[] {
  const addresses = [`${toAddress(pool, 0)}/24`]
  const serviceAllocation = { priority: 1, namespaceSelectors: [{ matchLabels: { team: `team-${pool}` } }] }
  return buildLayer2Pool(`team-${pool}`, addresses).map((object) =>
    object.kind === "IPAddressPool" ? { ...object, spec: { addresses, serviceAllocation } } : object,
  )
}

function buildTenantService(namespace: string, index: number, ip?: string): LabObject {
  const clusterIP = `10.96.${32 + (index >> 7)}.${1 + (index & 127)}`
  return {
    ...buildService(`app-${index}`),
    metadata: { name: `app-${index}`, namespace },
    spec: {
      type: "LoadBalancer",
      ports: [{ name: "http", port: 80 }],
      clusterIP,
      clusterIPs: [clusterIP],
      ipFamilies: ["IPv4"],
      ipFamilyPolicy: "SingleStack",
      allocateLoadBalancerNodePorts: false,
    },
    status: ip === undefined ? {} : { loadBalancer: { ingress: [{ ip }] } },
  }
}

export async function measureNamespaces(
  cluster: BenchCluster,
  { programs, namespaces, runs, record }: NamespacesOptions,
): Promise<void> {
  let count = 0
  let serial = 12_000
  for (const total of namespaces) {
    const poolOf = (index: number) => Math.floor(index / perPool)
    await cluster.addNodes(count / 20, total / 20)
    await cluster.store([
      ...range(count, total).map((i) => buildTenant(`tenant-${i}`, poolOf(i))),
      ...range(poolOf(count), poolOf(total)).flatMap(buildPool),
      ...range(count, total).map((i) => buildTenantService(`tenant-${i}`, i, toAddress(poolOf(i), 1 + (i % perPool)))),
    ])
    count = total

    for (const program of programs) {
      const controller = await startDaemon(cluster, program, 1, { role: "controller" })
      const speaker = await startDaemon(cluster, program, 0)
      const daemons = Object.entries({ controller, speaker })
      const idle = () => Promise.all([controller.idle(), speaker.idle()])

      async function addService(namespace: string): Promise<void> {
        const service = buildTenantService(namespace, serial++)
        await cluster.create(service)
        const isAssigned = async () => controller.cpuMs() > 0 && cluster.hasAddress(service)
        await pollUntil("waiting for an address", 600_000, isAssigned, 100)
      }

      async function recordCpu(row: string, change: (pool: number) => Promise<unknown>): Promise<void> {
        for (let run = 0; run < runs; run++) {
          const before = daemons.map(([, daemon]) => daemon.cpuMs())
          for (let pool = 0; pool < changesPerRun; pool++) await Promise.all([change(pool), setTimeout(500)])
          await idle()
          for (const [index, [role, daemon]] of daemons.entries()) {
            const cpuMs = (daemon.cpuMs() - (before[index] ?? 0)) / changesPerRun
            record(`${role}, ${total} namespaces: ${row}, CPU ms`, daemon, cpuMs)
          }
        }
      }

      await addService("tenant-0")
      await idle()
      await recordCpu("a new Service", (pool) => addService(`tenant-${pool * perPool}`))
      await recordCpu("one in a new namespace", async (pool) => {
        const name = `new-${serial}`
        await cluster.create(buildTenant(name, pool))
        await addService(name)
      })
      await recordCpu("a Node's label", () =>
        cluster.patch("/api/v1/nodes/node-2", { metadata: { labels: { serial: `${serial++}` } } }),
      )
      await Promise.all([controller.stop(), speaker.stop()])
    }
  }
}
