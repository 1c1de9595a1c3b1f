// However long something was away, clients are served within 20 s of its return. The tests of BFD and of the reflector have the
// same absence.
import test from "ava"
import type { Ip } from "../../../../protocols/ip.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { cluster, web } from "../../../support/liveness/cluster.ts"
import { isNightly } from "../../../support/requires.ts"
import { route } from "../../../support/session/desired.ts"
import { startRouter } from "../../../support/session/simulated-router.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { put } from "../../../support/speaker/harness.ts"
import { MemoryWitness } from "../../../support/witness/memory-store.ts"

const hourMs = 3_600_000
const withinMs = 20_000
/** An hour of heartbeats takes long to simulate. */
const speakersAwayMs = isNightly ? hourMs : 120_000

for (const absence of ["refuses connections", "is silent"] as const)
  test(`a router that ${absence} for an hour has its route again`, async (t) => {
    // Each seed meets another phase of the back-off.
    for (let seed = 1; seed <= (isNightly ? 12 : 2); seed++) {
      const sim = simulate(seed)
      const address = "10.1.0.1"
      const identity = { asn: 64513, peerAsn: 64512, identifier: address as Ip, holdSeconds: 90 }
      const boot = () => startRouter(sim.environment("router", { addresses: [address] }), address, identity)
      const first = await boot()
      const speaker = startSpeaker({ environment: sim.environment("node", { addresses: ["10.1.0.9"] }), config: {} })
      const session = { myASN: 64512, peerASN: 64513, address, port: 179, holdSeconds: 90 }
      speaker.want({ name: "router", session, routes: [route("198.51.100.1/32")] })
      await sim.runUntil(() => first.routes().length === 1, { withinMs })

      if (absence === "is silent") sim.network.kill("router")
      else sim.network.killProcess("router")
      await sim.runFor(hourMs)
      t.regex(speaker.session("router")?.lastError ?? "", absence === "is silent" ? /no answer/ : /refused/)

      const second = await boot()
      await sim.runUntil(() => second.routes().length === 1, { withinMs })
    }
  })

test("a change that waited for the API server reaches the clients", async (t) => {
  const it = cluster(1, { hosts: 2 })
  await it.settled()
  it.api.disconnect("connect ECONNREFUSED")
  await it.sim.runFor(speakersAwayMs)
  t.is((await it.client.resolve(web, it.sim)).length, 1)

  it.api.connect()
  put(it.api, "late", ip("192.0.2.11"))
  await it.sim.runFor(withinMs)
  t.is((await it.client.resolve(ip("192.0.2.11"), it.sim)).length, 1)
})

for (const [name, count] of [
  ["the leader's link", 1],
  ["the switch", 3],
] as const)
  test(`one node answers when ${name} is back`, async (t) => {
    const it = cluster(1)
    await it.settled()
    const cut = it.hosts.slice(-count)
    for (const host of cut) {
      it.sim.network.setLink(host, "eth0", false)
      it.sim.network.partition(host, undefined, "tcp-udp")
    }
    await it.sim.runFor(speakersAwayMs)

    it.sim.network.heal()
    for (const host of cut) it.sim.network.setLink(host, "eth0", true)
    await it.sim.runFor(withinMs - 1_000)
    t.is((await it.client.resolve(web, it.sim)).length, 1)

    // The address returns to the leader after its hold-down. Both nodes answer during that handover.
    for (let second = 0; second < 60; second++) {
      t.not((await it.client.resolve(web, it.sim)).length, 0, `${second} s later`)
      await it.sim.runFor(1_000)
    }
  })

for (const mode of ["refuses", "hangs"] as const)
  test(`a witness that ${mode} has the claim again, and clients never wait for it`, async (t) => {
    let nowMs = () => 0
    const memory = new MemoryWitness(() => nowMs())
    const it = cluster(1, { hosts: 1, witness: () => memory.store() })
    nowMs = () => it.sim.nowMs()
    await it.settled()

    memory.mode = mode
    memory.forget()
    let [exchanges, askedMs, longestMs] = [memory.exchanges, nowMs(), 0]
    for (const endMs = nowMs() + speakersAwayMs; nowMs() < endMs; await it.sim.runFor(1_000)) {
      if (memory.exchanges > exchanges) [exchanges, askedMs] = [memory.exchanges, nowMs()]
      longestMs = Math.max(longestMs, nowMs() - askedMs)
    }
    // The Redis client needs up to 7 s more to connect.
    t.true(longestMs <= withinMs - 7_000, `${longestMs} ms`)
    t.is((await it.client.resolve(web, it.sim)).length, 1)

    memory.mode = "answers"
    await it.sim.runUntil(() => memory.holders(web).length === 1, { withinMs })
  })
