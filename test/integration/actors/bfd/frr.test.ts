import { execFileSync } from "node:child_process"
import test from "ava"
import type { BfdSessionId } from "../../../../actors/bfd/messages.ts"
import { until } from "../../../support/until.ts"
import { address, type Frr, Network } from "../../../support/bfd/network.ts"
import { frrRouter } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"

const live = requires(frrRouter).serial

const networks: Network[] = []
function network(name: string): Network {
  const made = new Network(name)
  networks.push(made)
  return made
}
test.after.always(async () => {
  for (const each of networks) await each.down()
})

const direct: BfdSessionId = { peer: address.client, multihop: false }
const profile = { transmitInterval: 50, receiveInterval: 50, detectMultiplier: 3 }
const isUp = ({ state }: { readonly state: string }): boolean => state === "up"
const isDown = ({ state }: { readonly state: string }): boolean => state !== "up"

/** `more` are lines of the profile. */
const peer = (...more: readonly string[]): readonly string[] => [
  "bfd",
  " profile p",
  "  transmit-interval 50",
  "  receive-interval 50",
  ...more.map((line) => `  ${line}`),
  " exit",
  ` peer ${address.host} local-address ${address.client} interface eth0`,
  "  profile p",
  " exit",
  "exit",
]
const shows = (frr: Frr, pattern: RegExp): Promise<true> => until(() => pattern.test(frr.vtysh("show bfd peers")))

live("single-hop: the session comes up, detects a paused FRR, and reports its AdminDown", async (t) => {
  const net = network("frr")
  const frr = await net.frr("client", peer())
  // The speaker's multiplier sets FRR's detection time, which is not under test.
  net.send({ kind: "sessions", sessions: [{ ...direct, profile: { ...profile, detectMultiplier: 100 } }] })
  t.is((await net.settled(direct)).detectionTimeMs, 150)
  t.truthy(await shows(frr, /Status: up/))
  const stoppedMs = Date.now()
  process.kill(frr.program.pid, "SIGSTOP")
  const stopped = await net.reached(direct, isDown)
  t.log(`stopped peer noticed after ${(stopped.lastDown?.atMs ?? 0) - stoppedMs} ms`)
  t.is(stopped.lastDown?.diagnostic, "control detection time expired")
  process.kill(frr.program.pid, "SIGCONT")
  const before = await net.settled(direct)
  frr.vtysh(
    "configure terminal",
    "bfd",
    `peer ${address.host} local-address ${address.client} interface eth0`,
    "shutdown",
  )
  // Match the report that has FRR's AdminDown. The speaker clears `remote` after one Detection Time (RFC 5880 §6.8.1).
  const down = await net.reached(direct, (it) => isDown(it) && it.remote?.state === "admin-down")
  t.is(down.diagnostic, "the peer is administratively down")
  t.is(down.counters.sessionDownEvents, before.counters.sessionDownEvents + 1)
  t.is(down.counters.pathLosses, before.counters.pathLosses)
})

live("a session with a 10 ms interval stays up", async (t) => {
  const net = network("frrfast")
  const fast = ["transmit-interval 10", "receive-interval 10", "detect-multiplier 50"]
  const frr = await net.frr("client", peer(...fast))
  net.send({
    kind: "sessions",
    sessions: [{ ...direct, profile: { transmitInterval: 10, receiveInterval: 10, detectMultiplier: 50 } }],
  })
  const before = await net.settled(direct, 100)
  t.is(before.transmitIntervalMs, 10)
  t.is(before.detectionTimeMs, 500)
  const after = await net.reached(direct, ({ counters }) => counters.controlPacketInput >= 500)
  t.is(after.sinceMs, before.sinceMs, after.lastDown?.diagnostic)
  t.regex(frr.vtysh("show bfd peers"), /Detect-multiplier: 50/)
})

live("a passive session comes up when FRR starts it", async (t) => {
  const net = network("passive")
  const sessions = [{ ...direct, profile: { ...profile, passiveMode: true } }]
  net.send({ kind: "sessions", sessions })
  const silent = await net.reached(direct, (it) => it.diagnostic.includes("passive mode"))
  t.is(silent.counters.controlPacketOutput, 0)
  await net.frr("client", peer())
  await net.reached(direct, isUp)
})

live("multihop: the default minimum TTL allows a router in between", async (t) => {
  const net = network("frrfar")
  const frr = await net.frr("far", [
    "bfd",
    ` peer ${address.host} multihop local-address ${address.far}`,
    " exit",
    "exit",
  ])
  const far: BfdSessionId = { peer: address.far, local: address.host, multihop: true }
  net.send({ kind: "sessions", sessions: [{ ...far, profile }] })
  await net.reached(far, isUp)
  t.truthy(await shows(frr, /Status: up/))
  t.deepEqual(net.report()?.dropped, {})
})

live("Echo works in both directions, and the session goes down when FRR's kernel stops forwarding", async (t) => {
  const net = network("echo")
  // A high multiplier tolerates kernels that return Echo packets late under load.
  const patient = { ...profile, echoMode: true, detectMultiplier: 20 }
  const echoing = ["detect-multiplier 20", "echo-mode", "echo transmit-interval 50", "echo receive-interval 50"]
  const frr = await net.frr("client", peer(...echoing))
  net.send({ kind: "sessions", sessions: [{ ...direct, profile: patient }] })
  const before = await net.reached(direct, ({ echo, counters }) => echo === "active" && counters.echoPacketInput > 60)
  const after = await net.reached(direct, ({ counters }) => counters.echoPacketInput > 120)
  t.is(after.sinceMs, before.sinceMs, after.lastDown?.diagnostic)
  const counted = /Echo packet input: (\d+)/.exec(frr.vtysh("show bfd peers counters"))?.[1]
  t.true(Number(counted) > 60, `FRR's own: ${counted}`)
  await net.wire.onClient("sysctl", "-qw", "net.ipv4.ip_forward=0")
  // The session flaps, because control packets still arrive.
  const down = await net.reached(direct, ({ counters }) => counters.pathLosses > after.counters.pathLosses)
  t.is(down.lastDown?.diagnostic, "echo function failed")
})

live("a session settles without Echo if the node does not return FRR's Echo packets", async (t) => {
  const net = network("noecho")
  execFileSync("ip", ["netns", "exec", net.wire.host, "sysctl", "-qw", "net.ipv4.ip_forward=0"])
  await net.frr("client", peer("detect-multiplier 20", "echo-mode", "echo transmit-interval 50"))
  net.send({ kind: "sessions", sessions: [{ ...direct, profile: { ...profile, detectMultiplier: 20 } }] })
  const before = await net.reached(direct, (it) => isUp(it) && it.counters.pathLosses >= 2)
  const packets = before.counters.controlPacketInput + 60
  const after = await net.reached(direct, ({ counters }) => counters.controlPacketInput > packets)
  t.like(after, { state: "up", refusesEcho: true, counters: { pathLosses: 2 } })
})
