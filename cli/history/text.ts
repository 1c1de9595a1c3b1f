import type { Told } from "../../actors/history/merge.ts"
import type { Moment } from "../../actors/history/moment.ts"
import { describeEntry, tellerOf } from "../../actors/history/words.ts"
import { table } from "../../admin/status/table.ts"
import { timeText } from "./time.ts"

export const describeTold = (told: readonly Told[]): string =>
  table(told.map((entry) => [timeText(entry.atMs), tellerOf(entry), describeEntry(entry)]))

export function describeMoment({ addresses, sessions }: Moment): string {
  const rows = [...addresses].flatMap(([ip, { services, layer2, bgp }]) =>
    services.length === 0 && layer2 === undefined && bgp.length === 0
      ? []
      : [[ip, services.join(", ") || "-", layer2 ?? "-", bgp.join(", ") || "-"]],
  )
  const down = sessions.filter(({ isUp }) => !isUp).map(({ node, peer }) => `${node} had no BGP session with ${peer}`)
  const found = rows.length === 0 ? "nothing was announced" : table([["ADDRESS", "SERVICE", "LAYER 2", "BGP"], ...rows])
  return [found, ...(down.length === 0 ? [] : ["", ...down])].join("\n")
}
