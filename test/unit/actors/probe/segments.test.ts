import test from "ava"
import type { ProbeLink } from "../../../../actors/probe/context.ts"
import type { AnnouncingNode } from "../../../../actors/probe/messages.ts"
import { selectProbeLinks } from "../../../../actors/probe/segments.ts"
import { ip } from "../../../support/announcer/objects.ts"

const link = (name: string, canAnnounce: boolean, ...addresses: readonly string[]): ProbeLink => ({
  name,
  index: 1,
  mac: new Uint8Array(6),
  up: true,
  broadcast: true,
  noArp: false,
  loopback: false,
  hasMaster: false,
  canAnnounce,
  addresses: addresses.map((address) => ({ address, prefixLength: 24, tentative: false })),
})
const leader = (over: Partial<AnnouncingNode> = {}): AnnouncingNode => ({
  node: "node-2",
  isThisNode: false,
  addresses: ["10.0.0.2"],
  macs: [],
  ...over,
})
const links = [link("lo", false, "127.0.0.1"), link("eth0", true, "10.0.0.1"), link("eth1", true, "192.0.2.1")]
const named = (address: string, of: AnnouncingNode | undefined) =>
  selectProbeLinks(ip(address), links, of).map(({ name }) => name)

test("an address is resolved in its subnet, else on the leader's segment, else on all links", (t) => {
  t.deepEqual(named("192.0.2.200", leader()), ["eth1"])
  t.deepEqual(named("198.51.100.1", leader()), ["eth0"])
  t.deepEqual(named("198.51.100.1", leader({ addresses: ["203.0.113.9"] })), ["eth0", "eth1"])
  t.deepEqual(named("198.51.100.1", undefined), [])
  t.deepEqual(named("2001:db8::1", leader()), [])
})

test("outside all subnets, the named interfaces count, or those without an address", (t) => {
  t.deepEqual(named("198.51.100.1", leader({ interfaces: ["eth1"] })), ["eth1"])
  t.deepEqual(named("192.0.2.200", leader({ interfaces: ["eth9"] })), ["eth1"])
  t.is(selectProbeLinks(ip("198.51.100.1"), [...links, link("eth0.7", true)], leader()).at(-1)?.name, "eth0.7")
})
