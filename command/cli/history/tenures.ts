import { noLog } from "../../../common/log.ts"
import { printError } from "../../../common/output.ts"
import type { Tenure } from "../../../config/address-history.ts"
import { retentionConfigMap } from "../../../config/address-records.ts"
import { openConfigMapStore } from "../../../kubernetes/client/writers/config-map-store.ts"
import type { Ip } from "../../../protocols/ip.ts"
import { listTenures } from "../../admin/claims.ts"
import { withCluster } from "../../admin/connect/cluster.ts"
import type { DaemonOptions } from "../../admin/connect/daemons.ts"
import { formatTable } from "../../admin/table.ts"
import { formatLocalTime } from "./time.ts"

/** Reads which Services have had an address from the controller's records, which outlive its Pods. Warns if that fails. */
export async function readTenures(address: Ip, options: DaemonOptions): Promise<readonly Tenure[]> {
  const { socket, address: daemon, troupeNamespace = "metallb-system" } = options
  if (socket !== undefined || daemon !== undefined) return []
  const read = await withCluster(options, (cluster) =>
    openConfigMapStore(cluster, troupeNamespace, retentionConfigMap, noLog).read(),
  )
  if (!read.ok) printError(`Warning: cannot read which Services have had ${address}: ${read.error}`)
  return read.ok ? listTenures(read.value?.data ?? {}, address, Date.now()) : []
}

const formatSecond = (ms: number | undefined, otherwise: string): string =>
  ms === undefined ? otherwise : formatLocalTime(ms).slice(0, -".000".length)

export const formatTenures = (tenures: readonly Tenure[]): string =>
  formatTable([
    ["ADDRESS", "SERVICE", "FROM", "UNTIL"],
    ...tenures.map(({ address, service, fromMs, untilMs }) => [
      address,
      service,
      formatSecond(fromMs, "<unknown>"),
      formatSecond(untilMs, "now"),
    ]),
  ])

/** Returns a tenure as an entry of `troupe history -o json`. */
export const toTenureEntry = ({ address, service, fromMs, untilMs }: Tenure) => ({
  type: "address-held",
  atMs: fromMs ?? untilMs ?? 0,
  service,
  ips: [address],
  fromMs,
  untilMs,
})
