import { setTimeout } from "node:timers/promises"
import type { TrafficReport } from "../../../command/admin/chaos/traffic.ts"
import { formatTable } from "../../../command/admin/table.ts"
import { trafficInNamespace } from "../../../command/admin/chaos/namespace.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { addIngress, rollOutIngress, type Shape, shapes, startDownloads } from "../../dev-cluster/ingress.ts"

/** What the clients of one address saw in one roll-out. `index` is that of the protocol. */
export interface IngressResult {
  readonly program: string
  readonly shape: Shape
  readonly index: number
  readonly ip: string
  readonly report: TrafficReport
  readonly cut: number
}

const names = Object.keys(shapes) as Shape[]
/** The client opens a new connection so often. */
const everySeconds = 0.05

/** Rolls all shapes out at the same time, `runs` times. */
export async function measureIngress(cluster: DevCluster, program: string, runs: number): Promise<IngressResult[]> {
  const targets: { shape: Shape; index: number; ip: string }[] = []
  for (const shape of names)
    targets.push(...(await addIngress(cluster, shape)).map((ip, index) => ({ shape, index, ip })))
  const ips = targets.map(({ ip }) => ip)
  const results: IngressResult[] = []
  for (let run = 0; run < runs; run++) {
    const stopDownloads = await startDownloads(cluster, ips)
    const traffic = await trafficInNamespace(cluster.layout.client.namespace)(ips.map((ip) => ({ ip, port: 80 })))
    await Promise.all(names.map((shape) => rollOutIngress(cluster, shape)))
    // The last new Pod may attract the address only now.
    await setTimeout(4_000)
    const [reports, downloads] = await Promise.all([traffic.stop(), stopDownloads()])
    const some = reports.map(
      (report, i) => ({ ...targets[i], program, report, cut: downloads[i]?.cut }) as IngressResult,
    )
    console.log(`${program}, ingress-roll-out: ${some.map((one) => formatCell([one], Number)).join("; ")}`)
    for (const { shape, ip, report } of some)
      for (const { atMs, error } of report.failures.filter(({ isOpen }) => isOpen))
        console.log(`  a keep-alive request to ${ip} (${shape}) failed at ${new Date(atMs).toISOString()}: ${error}`)
    results.push(...some)
  }
  return results
}

type Summary = (values: readonly number[]) => number

function formatCell(results: readonly IngressResult[], summarize: Summary): string {
  const figure = (read: (result: IngressResult) => number) => summarize(results.map(read))
  const seconds = figure(({ report }) => report.failed * everySeconds).toFixed(2)
  return `${seconds} s / ${figure(({ cut }) => cut)} / ${figure(({ report }) => report.broken ?? Number.NaN)}`
}

export function formatIngressTable(
  results: readonly IngressResult[],
  protocols: readonly string[],
  summarize: Summary,
): string {
  const programs = [...Map.groupBy(results, ({ program }) => program)]
  const rows = names.flatMap((shape) =>
    protocols.map((protocol, index) => {
      const isHere = (one: IngressResult) => one.shape === shape && one.index === index
      return [shape, protocol, ...programs.map(([, all]) => formatCell(all.filter(isHere), summarize))]
    }),
  )
  return formatTable([["", "", ...programs.map(([program]) => program)], ...rows])
}
