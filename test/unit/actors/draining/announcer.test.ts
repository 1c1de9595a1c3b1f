import test from "ava"
import { DesiredStateReplica } from "../../../../supervision/desired-state.ts"
import type { DrainingAddress } from "../../../../decisions/draining/announcers.ts"
import type { DrainingNode } from "../../../../decisions/draining/segment.ts"
import { node } from "../../../support/announcer/objects.ts"
import { plain, put, type Speaker, speaker } from "../../../support/speaker/harness.ts"

const address = "192.0.2.10"
const start = (configuration: Partial<typeof plain> = plain) =>
  speaker({
    hasDraining: true,
    before(cluster) {
      // In a small cluster, each change of the members would repeat all decisions.
      for (const name of ["delta", ...Array.from({ length: 10 }, (_, i) => `idle-${i}`)]) cluster.putNode(node(name))
      cluster.configure(configuration)
      put(cluster, "web", address)
    },
  })

function readAnnouncers({ draining }: Speaker) {
  const replica = new DesiredStateReplica<readonly DrainingNode[], string, DrainingAddress>()
  for (const message of draining.at(-1) ?? []) if (message.kind === "announcers") replica.apply(message.update)
  return replica
}

const countRoutes = (it: Speaker) => it.peers()?.[0]?.routes.length

test("a returning node announces nothing until it can pass packets on", async (t) => {
  const it = await start()
  await it.members("alpha", "bravo", "charlie")
  t.true(readAnnouncers(it).entries.has(address))
  t.deepEqual([it.addresses(), countRoutes(it)], [undefined, undefined])
  await it.drainingSettled()
  t.deepEqual([it.addresses(), countRoutes(it)], [[address], 1])
})

test("if connection draining does not report, or gossip is slow, each protocol waits for 3 s at most", async (t) => {
  const it = await start()
  await it.pass(3_000)
  t.is(countRoutes(it), 1)
  await it.members("alpha", "bravo", "charlie")
  t.is(it.addresses(), undefined)
  await it.pass(3_000)
  t.deepEqual<unknown, unknown>(it.addresses(), [address])
})

test("a new BGP node becomes an announcer for the others, which need it when it is drained", async (t) => {
  const it = await start({ ...plain, l2Advertisements: [] })
  await it.members("alpha", "bravo", "charlie")
  await it.drainingSettled()
  await it.members("alpha", "bravo", "charlie", "delta")
  await it.pass(1_000)
  t.like(readAnnouncers(it).entries.get(address)?.announcers, { active: ["alpha", "bravo", "charlie", "delta"] })
})

test("a node whose network is unavailable gets no packets, because they would not reach the Pods", async (t) => {
  const it = await start()
  await it.members("alpha", "bravo", "charlie")
  await it.drainingSettled()
  await it.change((cluster) => cluster.putNode(node("alpha", { networkUnavailable: true })))
  await it.pass(1_000)
  t.deepEqual(
    readAnnouncers(it).header?.map(({ state }) => state),
    ["down", "up", "up"],
  )
})
