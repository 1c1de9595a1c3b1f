// An operator makes random changes that the webhook admits. Weeks later, one node or all of them lose power.
import test, { type ExecutionContext } from "ava"
import { type BgpCommand, peersTopic } from "../../../../actors/session/messages.ts"
import type { Actor } from "../../../../supervision/actor.ts"
import { cluster } from "../../../support/liveness/cluster.ts"
import { isNightly } from "../../../support/requires.ts"
import { seed as firstSeed } from "../../../support/seed.ts"
import { put } from "../../../support/speaker/harness.ts"
import { peersAfter } from "../../../support/speaker/tables.ts"
import { change, expectBgp, formatRoutes, formatSession, initial, isBroken, services } from "./mistakes.ts"

const modes = ["native", "frr", "frr-k8s"] as const

function startSite(seed: number) {
  const mode = modes[seed % modes.length] ?? "native"
  const received = new Map<string, BgpCommand[]>()
  const recorder: Actor<unknown, BgpCommand[], BgpCommand> = {
    kind: "recorder",
    start(_, context) {
      context.subscribe(peersTopic)
      return byMachine.get(context.environment.packets) ?? []
    },
    receive(messages, message) {
      messages.push(message)
      return messages
    },
  }
  const byMachine = new Map<unknown, BgpCommand[]>()
  const it = cluster(seed, {
    addresses: [],
    threads: { bgp: { kind: "inline", actor: recorder, config: undefined } },
    speakerOf: () => (mode === "native" ? {} : { frr: { mode, secrets: "speaker" } }),
    environmentOf(host, environment) {
      const messages: BgpCommand[] = []
      received.set(host, messages)
      byMachine.set(environment.packets, messages)
      return environment
    },
  })
  for (const { name, address, labels } of services) put(it.api, name, address, { labels })

  return {
    ...it,
    mode,
    /** Returns the sessions and routes that the node has handed to its BGP thread. */
    readBgp: (host: string) =>
      (peersAfter(received.get(host) ?? []).at(-1) ?? [])
        .flatMap(({ name, session, routes }) => [
          formatSession(name, session.password !== undefined),
          ...formatRoutes(name, routes),
        ])
        .sort(),
    async readOwners() {
      const owners: (readonly string[])[] = []
      for (const { address } of services) owners.push(await it.client.resolve(address, it.sim))
      return owners
    },
  }
}

async function runSeed(t: ExecutionContext, seed: number): Promise<void> {
  const site = startSite(seed)
  const { api, hosts, sim } = site
  const below = (count: number) => site.random.u32() % count
  let resources = { ...initial, nodes: hosts.map((host) => site.nodeOf(host)) as typeof initial.nodes }
  api.configure(resources)
  await site.settled()

  const lastValid = new Map(hosts.map((host) => [host, expectBgp(resources, host)]))
  for (let steps = 2 + below(10); steps > 0; steps--) {
    resources = change(resources, site.mode, below)
    for (const node of resources.nodes) api.putNode(node)
    api.configure(resources)
    await sim.runFor(200)
    for (const host of hosts) {
      if (!isBroken(resources, host)) lastValid.set(host, expectBgp(resources, host))
      t.deepEqual(site.readBgp(host), lastValid.get(host), `seed ${seed}: ${host} runs its last valid BGP`)
    }
  }
  await sim.runFor(5_000)
  const owners = await site.readOwners()
  const expected = services.map(({ pool }) => Number(resources.pools.some(({ name }) => name === pool)))
  t.deepEqual(
    owners.map(({ length }) => length),
    expected,
    `seed ${seed}: each address of a pool has one owner`,
  )

  const cut = below(2) === 0 ? hosts : hosts.slice(below(hosts.length)).slice(0, 1)
  for (const host of cut) sim.network.kill(host)
  await sim.runFor(10_000)
  for (const host of cut) site.start(host)
  // A node that was replaced is held down for 30 s.
  await sim.runFor(40_000)

  t.deepEqual(await site.readOwners(), owners, `seed ${seed}: the owners are the same`)
  for (const host of hosts) {
    const [isNew, stale] = [cut.includes(host), isBroken(resources, host)]
    t.deepEqual(site.readBgp(host), isNew ? expectBgp(resources, host) : lastValid.get(host), `seed ${seed}: ${host}`)
    t.like((await site.status(host))?.configuration, { stale, loaded: !(stale && isNew) }, `seed ${seed}: ${host}`)
  }
}

test("after a power cut, each address has its owner again, and each route that needs nothing broken is back", async (t) => {
  const count = isNightly ? 300 : 24
  t.timeout(600_000)
  for (let i = 0; i < count; i++) await runSeed(t, (firstSeed * count + i) % 2 ** 31)
})
