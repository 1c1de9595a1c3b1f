// Measures a controller among many Services and pools: a new Service, a scrape and a review by the webhook. The programs take turns.
import { setTimeout } from "node:timers/promises"
import { buildLayer2Pool } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import type { Program } from "../../support/bundled/program.ts"
import type { BenchCluster } from "./cluster.ts"
import { type Daemon, startDaemon } from "./daemon.ts"
import { requestDaemon, scrape, scrapesPerRun } from "./request.ts"

export interface ControllerOptions {
  readonly programs: readonly Program[]
  /** The numbers of Services, in rising order. There is a pool for each ten. */
  readonly services: readonly number[]
  readonly runs: number
  readonly record: (row: string, daemon: Daemon, value: number) => void
}

const burstServices = 100
const singleServices = 10
const reviews = 10

export const buildPool = (index: number) =>
  buildLayer2Pool(`pool-${index}`, [`172.16.${index >> 4}.${16 * (index & 15)}/28`])

export async function measureController(
  cluster: BenchCluster,
  { programs, services, runs, record }: ControllerOptions,
) {
  await cluster.addNodes(0, 3)
  let count = 0
  let nextIndex = 12_000
  let nextReplaced = 0

  for (const total of services) {
    await cluster.addServices(count, total)
    const pools = Array.from({ length: (total - count) / 10 }, (_, i) => buildPool(count / 10 + i))
    await cluster.store(pools.flat())
    count = total

    for (const program of programs) {
      const daemon = await startDaemon(cluster, program, 0, { role: "controller" })
      const added: number[] = []
      async function addServices(amount: number): Promise<void> {
        const indexes = Array.from({ length: amount }, () => nextIndex++)
        added.push(...indexes)
        for (const index of indexes) await cluster.requestService(index)
        for (const index of indexes)
          await pollUntil(
            "waiting for an address",
            600_000,
            async () => daemon.cpuMs() > 0 && cluster.hasAddress(index),
            100,
          )
      }

      async function recordCpu(row: string, amount: number, change: () => Promise<unknown>): Promise<void> {
        for (let run = 0; run < runs; run++) {
          const before = daemon.cpuMs()
          await change()
          await daemon.idle()
          record(`controller, S=${total}: ${row}, CPU ms`, daemon, (daemon.cpuMs() - before) / amount)
        }
      }

      await addServices(1)
      await daemon.idle()
      record(`controller, S=${total}: peak RSS of the start, MiB`, daemon, daemon.memoryMib("VmHWM"))
      await recordCpu(`each of ${burstServices} new Services in a row`, burstServices, () => addServices(burstServices))
      await recordCpu("one more Service", singleServices, async () => {
        for (let i = 0; i < singleServices; i++) await Promise.all([addServices(1), setTimeout(300)])
      })
      // Troupe saves its address records a while after a change, once for all that have happened by then.
      await recordCpu("a lone Service, and the next 15 s", 1, () => Promise.all([addServices(1), setTimeout(15_000)]))
      await scrape(cluster, daemon)
      await recordCpu(`each of ${scrapesPerRun} scrapes`, scrapesPerRun, async () => {
        for (let i = 0; i < scrapesPerRun; i++) await scrape(cluster, daemon)
      })
      // An early Service goes, because the scrape then has to format all later series again.
      await recordCpu("a replaced Service and a scrape", singleServices, async () => {
        for (let i = 0; i < singleServices; i++) {
          await cluster.deleteService(nextReplaced)
          await Promise.all([cluster.requestService(nextReplaced++), setTimeout(300)])
          await scrape(cluster, daemon)
        }
      })
      await recordCpu(`each of ${reviews} reviews of a new pool`, reviews, async () => {
        for (let i = 0; i < reviews; i++) await review(daemon)
      })
      record(`controller, S=${total}: peak RSS without child processes, MiB`, daemon, daemon.memoryMib("VmHWM"))

      for (const index of added) await cluster.deleteService(index)
      await daemon.stop()
    }
  }
}

export async function review(daemon: Daemon): Promise<void> {
  const object = buildLayer2Pool("new", ["192.0.2.0/24"]).find(({ kind }) => kind === "IPAddressPool")
  const version = { group: "metallb.io", version: "v1beta1" }
  const request = {
    uid: crypto.randomUUID(),
    kind: { ...version, kind: "IPAddressPool" },
    resource: { ...version, resource: "ipaddresspools" },
    ...object?.metadata,
    operation: "CREATE",
    userInfo: {},
    object,
  }
  const answer = await requestDaemon(
    daemon,
    {
      port: 9443,
      method: "POST",
      path: "/validate-metallb-io-v1beta1-ipaddresspool",
      headers: { "content-type": "application/json" },
    },
    JSON.stringify({ apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", request }),
  )
  if (!answer.includes('"allowed":true')) throw new Error(`${daemon.program.name} refused the pool: ${answer}`)
}
