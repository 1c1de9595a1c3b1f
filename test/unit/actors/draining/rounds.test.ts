import test from "ava"
import { drainingActor } from "../../../../actors/draining/draining.ts"
import type { ConnectionCount, DrainingCommand } from "../../../../actors/draining/messages.ts"
import { describeDrain } from "../../../../command/admin/status/drain.ts"
import type { HostNetworkConfigReader } from "../../../../common/host-network.ts"
import type { PassEntry, PassTableApi } from "../../../../common/pass-table.ts"
import { err, ok } from "../../../../common/result.ts"
import type { DrainingAddress } from "../../../../decisions/draining/announcers.ts"
import { busyMs, probeTimeoutMs } from "../../../../decisions/draining/probes.ts"
import type { DrainingNode } from "../../../../decisions/draining/segment.ts"
import type { Environment } from "../../../../supervision/environment.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { startActorSystem } from "../../../../supervision/system.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { recordingLog } from "../../../support/supervision/harness.ts"

const header = ["n1", "n2"].map(
  (name, i): DrainingNode => ({ name, internalIps: [ip(`10.0.0.${i + 1}`)], linkIps: [], macs: [name], state: "up" }),
)

/** Starts the actor of n1 on virtual time. Its kernel counts the calls, and n2 returns each probe. Each read takes `readMs`. */
async function start(more: Partial<PassTableApi> = {}, readMs = 0) {
  const sim = simulate(1)
  let stalledMs = 0
  const calls = { reads: 0, writes: 0 }
  const write = () => ok(void calls.writes++)
  const table: PassTableApi = {
    readHops: () => ok(new Map()),
    create: write,
    update: write,
    read() {
      calls.reads++
      stalledMs += readMs
      return ok({ packets: { passed: 0, limited: 0 }, answeredAgoMs: new Map([["n2", probeTimeoutMs + readMs]]) })
    },
    remove: write,
    scanConnections: () => ok(undefined),
    ...more,
  }

  const host = sim.environment("n1")
  // The simulator has no loopback interface.
  const packets: Environment["packets"] = {
    ...host.packets,
    open: (at, on) => host.packets.open({ ...at, interfaceIndex: 2 }, on),
  }
  const reader = {} as HostNetworkConfigReader
  const clock = { ...host.clock, monotonicMs: () => host.clock.monotonicMs() + stalledMs }
  const environment = { ...host, clock, packets, host: reader, openPassTable: () => table }
  const system = startActorSystem({ name: "test", environment, log: recordingLog() })
  const actor = system.spawn({ id: "draining", actor: drainingActor, config: { nodeName: "n1", tableName: "troupe" } })

  function moveTo(node: string, ...pods: readonly string[]): void {
    const endpoints = pods.map((pod) => ip(pod))
    const address: DrainingAddress = { announcers: { active: [node] }, tcpPorts: [80], endpoints, approaches: [] }
    const entries = new Map([[ip("192.0.2.200"), address]])
    system.send(actor, { kind: "announcers", update: { isFull: false, header, entries } })
  }

  moveTo("n1")
  await sim.runFor(10_000)
  Object.assign(calls, { reads: 0, writes: 0 })
  return { sim, calls, moveTo, system, actor }
}

test("at rest, the thread has a round in 1.8 s, and writes twice a minute", async (t) => {
  const { sim, calls } = await start()
  await sim.runFor(busyMs)
  Object.assign(calls, { reads: 0, writes: 0 })
  await sim.runFor(630_000)
  // Every seventh round has probes, and is followed by one for a trial.
  t.deepEqual(calls, { reads: 350 + 50, writes: 21 })
})

test("a move is written within 0.4 s, however far away the next round was", async (t) => {
  for (let phaseMs = 0; phaseMs < 1_800; phaseMs += 100) {
    const { sim, calls, moveTo } = await start()
    await sim.runFor(phaseMs)
    moveTo("n2")
    await sim.runFor(410)
    t.is(calls.writes, 1, `${phaseMs}`)
  }
})

test("a Pod that waits for its write is written before a move passes its connections here", async (t) => {
  for (let phaseMs = 10; phaseMs < 1_800; phaseMs += 100) {
    const { sim, calls, moveTo } = await start()
    moveTo("n1", "10.1.0.1")
    await sim.runFor(1_000)
    calls.writes = 0
    moveTo("n1", "10.1.0.1", "10.1.0.2")
    await sim.runFor(phaseMs)
    t.is(calls.writes, 0, `${phaseMs}`)
    moveTo("n2", "10.1.0.1", "10.1.0.2")
    await sim.runFor(1)
    t.is(calls.writes, 1, `${phaseMs}`)
  }
})

test("a busy node, which is slow to read the answers to its probes, keeps its hops", async (t) => {
  const hops: (string | undefined)[] = []
  const write = (_link: unknown, entries: ReadonlyMap<string, PassEntry | undefined>) =>
    ok(void hops.push(...entries.values().map((entry) => entry?.hops.join())))
  const { sim } = await start({ create: write, update: write }, 150)
  await sim.runFor(60_000)
  t.deepEqual(hops.slice(hops.indexOf("10.0.0.2")), ["10.0.0.2"])
})

test("where draining has no effect, a drain does not claim that no connection depends on the node", async (t) => {
  async function count(more: Partial<PassTableApi>) {
    const { sim, system, actor } = await start(more)
    const reply = system.ask<DrainingCommand, ConnectionCount>(
      actor,
      (replyTo) => ({ kind: "count-connections", replyTo }),
      1_000,
    )
    await sim.runFor(100)
    return reply
  }
  t.deepEqual(await count({}), ok({ kind: "connections", count: 0 }))
  const denied = await count({ create: () => err({ code: "EPERM", message: "denied" }) })
  t.deepEqual(denied, ok({ kind: "connections", count: 0, problem: { rule: "no-net-admin" } }))

  const drained = {
    node: "n1",
    command: true,
    ineligibleReason: "drain-command",
    services: [],
    routes: {},
    done: true,
  } as const
  t.regex(
    describeDrain({ ...drained, autoConnections: 0, resetReason: "x" }),
    /resets the open connections, because x$/,
  )
})
