import type { NatTables } from "../../common/nat-tables.ts"
import { ok } from "../../common/result.ts"
import { forgetFlows } from "../forget-flows.ts"
import { describeAvoidance } from "./avoidance.ts"
import type { Family } from "./expressions.ts"
import { describeLoop } from "./loop.ts"
import { describePing } from "./ping.ts"
import { Table } from "./table.ts"
import { describeApiServer } from "./api-server.ts"

/** Returns access to the tables of `common/nat-tables.ts`. No table of draining can have such a name. */
export function createNatTables(installation: string, family: Family): NatTables {
  const avoidance = new Table({ name: `${installation}_avoid`, family }, describeAvoidance(family))
  return {
    avoidance,
    ping: new Table({ name: `${installation}_ping`, family }, describePing(family)),
    loop: new Table({ name: `${installation}_loop`, family }, describeLoop(family)),
    apiServer: new Table({ name: `${installation}_api`, family }, describeApiServer(family)),
    readCounts() {
      const [seen, crowded] = [avoidance.readCounter("seen"), avoidance.readCounter("crowded")]
      if (!seen.ok) return seen
      return crowded.ok ? ok({ seen: seen.value, crowded: crowded.value }) : crowded
    },
    forgetFlows: (kind, isStale) => forgetFlows(family, kind, isStale),
  }
}
