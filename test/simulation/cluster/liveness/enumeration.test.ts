// Every filter of heartbeats, ARP, TCP and gossip in front of one node, with a pause and a restart.
import test from "ava"
import { checkFilter, listFilters } from "../../../support/liveness/enumeration.ts"

for (const [nodes, node] of [
  [2, 0],
  [3, 0],
  [3, 1],
  [3, 2],
] as const)
  test(`${nodes} nodes, with a filter in front of candidate ${node + 1}`, (t) => {
    for (const filter of listFilters(nodes, node)) t.deepEqual(checkFilter(filter, [0, 1]), [], JSON.stringify(filter))
  })
