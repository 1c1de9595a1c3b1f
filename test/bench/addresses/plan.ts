import { rankCandidates } from "../../../decisions/announcement/election.ts"
import type { Ip } from "../../../protocols/ip.ts"
import { ip } from "../../support/announcer/objects.ts"

/** The address range for benchmarks (RFC 2544). */
export const network = "198.18.0.0/15"

/** Returns addresses for which node-1 is the leader and node-2 the first standby. */
export function addressesLedBy(first: string, second: string, count: number): readonly Ip[] {
  const found: Ip[] = []
  for (let i = 1; found.length < count; i++) {
    const address = ip(`198.${18 + (i >> 16)}.${(i >> 8) & 255}.${i & 255}`)
    const order = rankCandidates(["node-1", "node-2", "node-3"], address, () => 0)
    if (order[0]?.node === first && order[1]?.node === second) found.push(address)
  }
  return found
}
