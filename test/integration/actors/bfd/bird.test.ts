import test from "ava"
import type { BfdSessionId } from "../../../../actors/bfd/messages.ts"
import { eventually, until } from "../../../support/until.ts"
import { address, Network } from "../../../support/bfd/network.ts"
import { birdRouter } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"

const live = requires(birdRouter).serial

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
const interval = 'interface "eth0" { interval 50 ms; multiplier 3; };'
const neighbor = `neighbor ${address.host} dev "eth0";`
const isUp = ({ state }: { readonly state: string }): boolean => state === "up"
const isUnblocked = (line: unknown): boolean => (line as { readonly kind?: string }).kind === "unblocked"
const isDown = ({ state }: { readonly state: string }): boolean => state !== "up"
interface Snapshot {
  readonly kind: string
  readonly descriptors: number
}
/** Allows for scheduling delays on a busy machine. It is well below the one-second interval of an idle session. */
const slackMs = 700

live("single-hop: the session negotiates intervals, detects link and peer loss in time, and recovers", async (t) => {
  const net = network("one")
  const bird = await net.bird("client", `${interval} ${neighbor}`)
  net.send({ kind: "sessions", sessions: [{ ...direct, profile }] })
  // A pause of the machine ends so fast a session, and the two sides are not read at the same moment.
  const first = await eventually(t, async (t) => {
    const seen = await net.settled(direct)
    t.is(seen.transmitIntervalMs, 50)
    t.is(seen.detectionTimeMs, 150)
    t.deepEqual(
      { ...seen.remote, discriminator: 0 },
      {
        discriminator: 0,
        state: "up",
        diagnostic: "no diagnostic",
        detectMultiplier: 3,
        transmitInterval: 50,
        receiveInterval: 50,
        echoInterval: 0,
      },
    )
    t.regex(bird.query("show", "bfd", "sessions"), /192\.0\.2\.2\s+eth0\s+Up\s+\S+\s+0\.050\s+0\.150/)
    return seen
  })

  net.link("down")
  const cutMs = Date.now()
  const cut = await net.reached(direct, isDown)
  const cutAfterMs = (cut.lastDown?.atMs ?? 0) - cutMs
  t.is(cut.lastDown?.diagnostic, "control detection time expired")
  t.true(cutAfterMs < 150 + slackMs, `noticed after ${cutAfterMs} ms`)
  t.log(`link down noticed after ${cutAfterMs} ms`)
  net.link("up")
  await net.settled(direct)

  const stoppedMs = Date.now()
  process.kill(bird.program.pid, "SIGSTOP")
  const stopped = await net.reached(direct, isDown)
  const stoppedAfterMs = (stopped.lastDown?.atMs ?? 0) - stoppedMs
  t.true(stoppedAfterMs < 150 + slackMs, `noticed after ${stoppedAfterMs} ms`)
  t.log(`stopped peer noticed after ${stoppedAfterMs} ms`)
  process.kill(bird.program.pid, "SIGCONT")
  const last = await net.reached(direct, isUp)
  t.true(last.counters.pathLosses >= first.counters.pathLosses + 2)
})

live("a 50 ms × 3 session does not flap while the main thread is blocked for ten seconds", async (t) => {
  const net = network("block")
  await net.bird("client", `${interval} ${neighbor}`)
  net.send({ kind: "sessions", sessions: [{ ...direct, profile }] })
  await net.settled(direct)
  // A virtual machine may be paused for more than three intervals, so allow up to three attempts.
  for (let tries = 1; ; tries++) {
    const before = await net.settled(direct)
    const unblocked = net.speaker.lines.filter(isUnblocked).length
    net.send({ kind: "block", ms: 10_000 })
    t.truthy(await until(() => net.speaker.lines.filter(isUnblocked).length > unblocked))
    const after = await net.reached(direct, ({ counters }) => {
      return counters.controlPacketOutput - before.counters.controlPacketOutput >= 200
    })
    if (after.sinceMs !== before.sinceMs && tries < 3) continue
    t.is(after.state, "up")
    t.is(after.sinceMs, before.sinceMs, after.lastDown?.diagnostic)
    t.true(after.counters.controlPacketInput - before.counters.controlPacketInput >= 200)
    return
  }
})

live("a session with a 10 ms interval stays up", async (t) => {
  const net = network("fast")
  await net.bird("client", `interface "eth0" { interval 10 ms; multiplier 50; }; ${neighbor}`)
  const fast = { transmitInterval: 10, receiveInterval: 10, detectMultiplier: 50 }
  net.send({ kind: "sessions", sessions: [{ ...direct, profile: fast }] })
  const before = await net.settled(direct, 300)
  t.is(before.transmitIntervalMs, 10)
  const after = await net.reached(direct, (it) => it.counters.controlPacketInput >= 1000)
  t.is(after.sinceMs, before.sinceMs, after.lastDown?.diagnostic)
})

live("a Poll Sequence changes the local and remote intervals without a flap", async (t) => {
  const net = network("poll")
  const bird = await net.bird("client", `interface "eth0" { interval 50 ms; multiplier 10; }; ${neighbor}`)
  const patient = { ...profile, detectMultiplier: 10 }
  net.send({ kind: "sessions", sessions: [{ ...direct, profile: patient }] })
  const before = await net.settled(direct)
  const slower = { transmitInterval: 200, receiveInterval: 120, detectMultiplier: 20 }
  net.send({ kind: "sessions", sessions: [{ ...direct, profile: slower }] })
  await net.reached(direct, (it) => it.transmitIntervalMs === 200 && it.detectionTimeMs === 10 * 120)
  t.truthy(await until(() => /\s0\.120\s+4\.000/.test(bird.query("show", "bfd", "sessions"))))
  bird.configure(`interface "eth0" { interval 300 ms; multiplier 15; }; ${neighbor}`)
  await net.reached(direct, (it) => it.transmitIntervalMs === 300 && it.detectionTimeMs === 15 * 300)
  net.send({ kind: "sessions", sessions: [{ ...direct, profile: patient }] })
  await until(() => /\s0\.300\s+3\.000/.test(bird.query("show", "bfd", "sessions")))
  const last = await net.reached(direct, isUp)
  t.is(last.sinceMs, before.sinceMs, last.lastDown?.diagnostic)
})

live("removal and shutdown send AdminDown, and a restored session comes up", async (t) => {
  const net = network("admin")
  const bird = await net.bird("client", `${interval} ${neighbor} neighbor ${address.host6} dev "eth0";`)
  const six: BfdSessionId = { peer: address.client6, multihop: false }
  const both = [direct, six].map((id) => ({ ...id, profile }))
  const shows = (pattern: RegExp) => until(() => pattern.test(bird.query("show", "bfd", "sessions")))
  net.send({ kind: "sessions", sessions: both })
  await net.reached(direct, isUp)
  await net.reached(six, isUp)
  net.send({ kind: "sessions", sessions: both.slice(1) })
  t.truthy(await shows(/192\.0\.2\.2\s+eth0\s+Down/))
  t.truthy(await until(() => net.session(direct) === undefined))
  net.send({ kind: "sessions", sessions: both })
  await net.reached(direct, isUp)
  t.truthy(await shows(/192\.0\.2\.2\s+eth0\s+Up/))
  net.send({ kind: "shutdown" })
  await net.speaker.line(
    ({ kind, ok }: { readonly kind?: string; readonly ok?: boolean }) => kind === "shut-down" && ok === true,
  )
  t.truthy(await shows(/2001:db8::2\s+eth0\s+Down/))
})

live("after a local pause, the diagnostic is that the peer signaled Down", async (t) => {
  const net = network("pause")
  const bird = await net.bird("client", `${interval} ${neighbor}`)
  net.send({ kind: "sessions", sessions: [{ ...direct, profile }] })
  const before = await net.settled(direct)
  process.kill(net.speaker.pid, "SIGSTOP")
  t.truthy(await until(() => /192\.0\.2\.2\s+eth0\s+Down/.test(bird.query("show", "bfd", "sessions"))))
  process.kill(net.speaker.pid, "SIGCONT")
  const down = await net.reached(direct, ({ counters }) => counters.pathLosses > before.counters.pathLosses)
  t.regex(down.lastDown?.diagnostic ?? "", /^neighbor signaled session down/)
  await net.reached(direct, isUp)
})

live("IPv6 sessions come up with global and link-local addresses", async (t) => {
  const net = network("six")
  const linkLocal = { host: "fe80::ff:fe00:a", client: "fe80::ff:fe00:b" }
  await net.bird("client", `${interval} neighbor ${address.host6} dev "eth0"; neighbor ${linkLocal.host} dev "eth0";`)
  const sessions: readonly BfdSessionId[] = [
    { peer: address.client6, multihop: false },
    { peer: linkLocal.client, interface: "eth0", multihop: false },
  ]
  net.send({ kind: "sessions", sessions: sessions.map((id) => ({ ...id, profile })) })
  for (const id of sessions) await net.reached(id, (it) => isUp(it) && it.detectionTimeMs === 150)
  net.link("down")
  for (const id of sessions) await net.reached(id, isDown)
  t.pass()
})

live("multihop: the session uses port 4784 and enforces the minimum TTL", async (t) => {
  const net = network("far")
  const bird = await net.bird(
    "far",
    `multihop { interval 100 ms; multiplier 3; }; neighbor ${address.host} local ${address.far} multihop;`,
  )
  const far: BfdSessionId = { peer: address.far, local: address.host, multihop: true }
  const slow = { transmitInterval: 100, receiveInterval: 100 }
  const wanting = (minimumTtl: number) => [{ ...far, profile: { ...slow, minimumTtl } }]
  // BIRD sends over several hops with the system's TTL, 64, and the client has forwarded it once.
  net.send({ kind: "sessions", sessions: wanting(64) })
  t.truthy(await until(() => (net.report()?.dropped["ttl"] ?? 0) > 1))
  t.is(net.session(far)?.state, "down")
  t.is(net.session(far)?.counters.controlPacketInput, 0)
  net.send({ kind: "sessions", sessions: wanting(63) })
  await net.reached(far, (it) => isUp(it) && it.detectionTimeMs === 300)
  t.regex(bird.query("show", "bfd", "sessions"), /192\.0\.2\.2\s+---\s+Up/)
  process.kill(bird.program.pid, "SIGSTOP")
  await net.reached(far, isDown)
  process.kill(bird.program.pid, "SIGCONT")
  await net.reached(far, isUp)
})

live("the session recovers from a killed thread or actor without leaking a socket", async (t) => {
  const net = network("kill")
  await net.bird("client", `${interval} ${neighbor}`)
  net.send({ kind: "sessions", sessions: [{ ...direct, profile }] })
  const { counters } = await net.settled(direct)
  const snapshots = () => net.speaker.lines.filter((line) => (line as Snapshot).kind === "snapshot") as Snapshot[]
  const descriptors = async (): Promise<number | undefined> => {
    const count = snapshots().length
    net.send({ kind: "snapshot" })
    await until(() => snapshots().length > count)
    return snapshots().at(-1)?.descriptors
  }
  const before = await descriptors()
  net.send({ kind: "kill", path: `/speaker/bfd/${address.client}` })
  // Two seconds' worth of packets, and the counters outlive the actor.
  await net.reached(direct, (it) => isUp(it) && it.counters.controlPacketInput > counters.controlPacketInput + 40)
  net.send({ kind: "kill", path: "/speaker/bfd" })
  await net.reached(direct, (it) => isDown(it) && it.counters.sessionUpEvents === 0)
  await net.reached(direct, isUp)
  t.truthy(await until(async () => (await descriptors()) === before))
})

/** Floods the BFD port for two seconds with garbage and with packets for unknown sessions. */
const flood = `
const socket = require("node:dgram").createSocket("udp4")
const packets = [Buffer.alloc(24, 0xff), Buffer.from("20c003180000000100000002000186a0000186a000000000", "hex")]
socket.bind(0, "${address.client}", () => {
  socket.setTTL(255)
  const endMs = Date.now() + 2000
  const more = () => {
    for (let i = 0; i < 50; i++) socket.send(packets[i % 2], 3784, "${address.host}")
    if (Date.now() < endMs) setImmediate(more)
    else socket.close(() => console.log('"done"'))
  }
  more()
})`

live("a flood of unmatched packets is dropped and counted, and the session stays up", async (t) => {
  const net = network("flood")
  await net.bird("client", `interface "eth0" { interval 300 ms; multiplier 10; }; ${neighbor}`)
  const patient = { transmitInterval: 300, receiveInterval: 300, detectMultiplier: 10 }
  net.send({ kind: "sessions", sessions: [{ ...direct, profile: patient }] })
  const before = await net.settled(direct, 5)
  await net.wire.watch(process.execPath, "-e", flood).line((line) => line === "done", 30_000)
  await net.reached(direct, ({ counters }) => counters.controlPacketInput > before.counters.controlPacketInput + 5)
  const dropped = () => Object.values(net.report()?.dropped ?? {}).reduce((sum = 0, count = 0) => sum + count, 0) ?? 0
  await until(
    () => dropped() > 1000,
    () => `${dropped()} packets`,
  )
  t.like(net.session(direct), { state: "up", counters: { sessionDownEvents: 0 } })
})
