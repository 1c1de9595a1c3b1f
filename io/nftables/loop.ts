/**
 * The rule for a port that no Service has. Nothing translates such a packet, so the node would return it to the router, whose
 * route leads back here. A packet of this node or of its Pods may be meant for another node, and has not arrived from a router.
 */
import { decide, type Family, getFields, hasStatus, isIn, load, meta } from "./expressions.ts"
import { type TableLayout, types } from "./layout.ts"

export function describeLoop(family: Family): TableLayout<readonly string[], true> {
  const isOurs = [load(getFields(family).destination), isIn("addresses"), hasStatus("none", "dnat")]
  const turnsBack = [load(meta("iifname")), isIn("lease"), load(meta("oifname")), isIn("lease")]
  return {
    lease: { key: types.interface, list: (interfaces) => interfaces },
    sets: { addresses: { key: [types[family]] } },
    buildChains: () => [
      {
        name: "forward",
        // The host's own filter comes first, and may reject the packet.
        base: { type: "filter", hook: "forward", priority: 100 },
        rules: [[...isOurs, ...turnsBack, decide("drop")]],
      },
    ],
    listEntry: (ip) => [["addresses", [ip]]],
  }
}
