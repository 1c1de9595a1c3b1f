// Whose connections `troupe drain --wait` waits for.
import test from "ava"
import { createClientTest } from "../../../../actors/draining/clients.ts"
import type { NetworkInterface, NetworkResult, RouteLookupResult } from "../../../../common/host-network.ts"
import { err, ok } from "../../../../common/result.ts"

const index = { lan: 2, storage: 3, uplink: 4, tunnel: 5, pods: 6, cilium: 7 }
const interfaces = Object.entries(index).map(
  ([name, index]) =>
    ({ index, noArp: name === "tunnel" || name === "cilium", broadcast: name !== "tunnel" }) as NetworkInterface,
)

const rows: readonly (readonly [string, NetworkResult<RouteLookupResult>, number])[] = [
  ["a neighbor", ok({ interfaceIndex: index.storage }), 1],
  ["a client behind the router", ok({ interfaceIndex: index.lan, gateway: "192.0.2.1" }), 1],
  ["a client, if the default route uses an uplink", ok({ interfaceIndex: index.uplink, gateway: "203.0.113.1" }), 1],
  ["a client, if the default route uses a tunnel", ok({ interfaceIndex: index.tunnel }), 1],
  ["a client that only a routing rule reaches", err({ code: "ENETUNREACH", message: "no route" }), 1],
  ["a Pod of this node", ok({ interfaceIndex: index.pods }), 0],
  ["a Pod of this node behind a link without ARP", ok({ interfaceIndex: index.cilium }), 0],
  ["a program on this node", err({ code: "EADDRINUSE", message: "an address of this host" }), 0],
]

for (const [name, route, count] of rows)
  test(`two tables count ${count} connections of ${name}`, (t) => {
    const isClient = createClientTest({ reach: () => route }, interfaces)
    t.is([index.lan, index.storage].filter((table) => isClient("198.51.100.2", table)).length, count)
  })
