import { omitUndefined } from "../common/omit-undefined.ts"
import { type Ip, parseIp } from "../protocols/ip.ts"
import { isServiceKey } from "./address-records.ts"
import type { ServiceKey } from "./objects.ts"

/** A time in which a Service had an address. Times are Unix milliseconds, in whole seconds. */
export interface Tenure {
  readonly address: Ip
  readonly service: ServiceKey
  /** Absent if the Service had the address before the records began. */
  readonly fromMs?: number
  /** Absent while the Service has the address. */
  readonly untilMs?: number
  /** The fields that a later release has added. */
  readonly rest?: string
}

/** The key `history` of the ConfigMap with the address records. */
export interface AddressHistory {
  readonly tenures: readonly Tenure[]
  /** The lines of a later release. */
  readonly unknown: readonly string[]
}

const formatTime = (ms: number | undefined): string =>
  ms === undefined ? "-" : new Date(ms).toISOString().replace(".000Z", "Z")

/** Formats one line: `192.0.2.1 default/web 2026-01-01T00:00:00Z -`. */
export const formatTenure = ({ address, service, fromMs, untilMs, rest }: Tenure): string =>
  `${address} ${service} ${formatTime(fromMs)} ${formatTime(untilMs)}${rest === undefined ? "" : ` ${rest}`}\n`

/** Parses the lines of `formatTenure`. Never throws. */
export function parseAddressHistory(text: string): AddressHistory {
  const tenures: Tenure[] = []
  const unknown: string[] = []
  for (const line of text.split("\n")) {
    if (line === "") continue
    const [first = "", service = "", from = "", until = "", ...rest] = line.split(" ")
    const address = parseIp(first)
    const [fromMs, untilMs] = [from, until].map((time) => (time === "-" ? undefined : Date.parse(time)))
    if (address === undefined || !isServiceKey(service) || Number.isNaN(fromMs) || Number.isNaN(untilMs))
      unknown.push(line)
    else tenures.push(omitUndefined({ address, service, fromMs, untilMs, rest: rest.join(" ") || undefined }))
  }
  return { tenures, unknown }
}
