import assert from "node:assert/strict"
import type { ExecutionContext } from "ava"
import type { SourceSpec } from "../../../config/address-source/source.ts"
import type { Ip } from "../../../protocols/ip.ts"
import { simulate } from "../../../supervision/simulator/environment.ts"
import { SimulatedDhcpServer } from "./server.ts"
import { SourceCluster } from "./world.ts"

export const listRange = (first: number, count: number, subnet = "192.0.2") =>
  Array.from({ length: count }, (_, i) => `${subnet}.${first + i}`)

/** Starts a DHCP server, and a cluster with the Services `a` and `b`. */
export async function start(
  t: ExecutionContext,
  spec: SourceSpec = { dhcp: {} },
  range = listRange(100, 50),
  leaseSeconds = 120,
) {
  const sim = simulate(1)
  const addServer = (address: string, addresses: readonly string[]) =>
    Object.assign(
      new SimulatedDhcpServer(sim.environment(address, { addresses: [address] }), address as Ip, addresses),
      { leaseSeconds },
    )
  const server = addServer("192.0.2.1", range)
  const cluster = new SourceCluster(sim, spec)
  t.teardown(() => assert.deepEqual(cluster.crashes, []))
  cluster.add("a")
  cluster.add("b", { annotations: { "troupe.dev/hostname": "wiki" } })
  await sim.runFor(20_000)
  const before = cluster.addresses()
  const count = (type: string) => server.received.filter((message) => message.type === type).length
  const findMac = (address: string | undefined) =>
    cluster.status.leases?.find((lease) => lease.address === address)?.mac ?? ""
  const expectNoChange = () => {
    t.like(cluster.addresses(), before)
    t.is(cluster.api.events.filter(({ reason }) => reason === "ClearAssignment").length, 0)
  }
  return { sim, server, cluster, before, addServer, count, findMac, expectNoChange }
}
