import test, { type ExecutionContext } from "ava"
import { createSocket } from "node:dgram"
import { setTimeout as sleep } from "node:timers/promises"
import { nodeMetaVersion } from "../../../cluster/node-meta.ts"
import { deriveMetallbKey, deriveMetallbKeys } from "../../../protocols/memberlist/encryption.ts"
import { encodeMessage } from "../../../protocols/memberlist/message.ts"
import { hex } from "../../support/memberlist/vectors.ts"
import { endAll, type TroupePeer, type Peer, startTroupe, startMemberlist } from "../../support/gossip/processes.ts"
import { memberlistPrograms } from "../../support/gossip/build.ts"
import { until } from "../../support/until.ts"
import { memberlistBuild, ipv6Loopback, linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

/** Tests mixed rings of Troupe and real memberlist nodes on loopback. */
const live = requires(linux, memberlistBuild).serial

let program = ""
test.before(async () => {
  program = `${await memberlistPrograms.directory()}/memberlist`
})
test.afterEach.always(() => endAll())
test.after.always(() => endAll())

const secret = "MDEyMzQ1Njc4OWFiY2RlZg"
/** A short push/pull interval lets a test see many exchanges. */
const profile = { pushPullIntervalMs: 3000 }

/** The node meta of Troupe's speakers. memberlist nodes forward it unchanged. */
const nodeMeta = { version: nodeMetaVersion, macs: ["02:00:00:00:00:0a", "02:00:00:00:00:0b"] }

let hosts = 1
const nextAddress = () => `127.0.0.${++hosts}`

async function ours(name: string, encrypted: boolean, thread = false): Promise<TroupePeer> {
  const security = encrypted ? { secretKey: secret } : {}
  return startTroupe({ name, bindAddress: nextAddress(), bindPort: 0, profile, nodeMeta, ...security }, thread)
}
async function theirs(name: string, encrypted: boolean): Promise<Peer> {
  const flags = ["-push-pull", "3s", ...(encrypted ? ["-key", hex(deriveMetallbKey(Buffer.from(secret)))] : [])]
  return startMemberlist(program, name, nextAddress(), flags)
}

async function agree(peers: readonly Peer[]): Promise<void> {
  const names = peers.map(({ name }) => name).sort()
  const views = () => peers.map((peer) => `${peer.name}: ${peer.members().sort().join(" ")}`).join("; ")
  await until(() => peers.every((peer) => peer.members().sort().join() === names.join()), views)
}

/** Returns the warnings of memberlist nodes, except those about the killed node and those caused by scheduling delays. */
function warningsOf(peers: readonly Peer[], about?: Peer): string[] {
  const expected = about && new RegExp(`${about.name}\\b|${about.address.replaceAll(".", "\\.")}:${about.port}\\b`)
  return peers.flatMap(({ name, log }) =>
    log
      .filter((line) => /\[(ERR|WARN)\]/.test(line) && !expectedWarnings.test(line) && !expected?.test(line))
      .map((line) => `${name}: ${line}`),
  )
}

/** Warnings from an overloaded machine, and from memberlist closing its socket while it gossips its leave. */
const expectedWarnings =
  /Refuting a|UDP probes failed|Failed fallback TCP ping: timeout|use of closed network connection/

async function mixed(encrypted: boolean): Promise<{ us: TroupePeer[]; them: Peer[]; all: Peer[] }> {
  const us = [await ours("ours-a", encrypted), await ours("ours-b", encrypted, true)]
  const them = [await theirs("real-a", encrypted), await theirs("real-b", encrypted), await theirs("real-c", encrypted)]
  const [oursA, oursB] = us
  const [realA, realB, realC] = them
  if (!oursA || !oursB || !realA || !realB || !realC) throw new Error("five nodes")
  oursA.join(realA)
  realB.join(oursA)
  realC.join(oursB)
  oursB.join(realB)
  const all = [...us, ...them]
  await agree(all)
  await until(
    () => us.every(({ seen }) => seen.every(({ state }) => state === "alive")),
    () => "no suspicion",
  )
  return { us, them, all }
}

/** memberlist's own bounds for a ring of up to ten: up to two rounds of probing, the probe, suspicion of 4 to 24 s. */
function within(t: ExecutionContext, what: string, peers: readonly Peer[], gone: Peer, since: number): void {
  const seconds = peers.map((peer) => ((peer.departureMs(gone.name) ?? Infinity) - since) / 1000)
  t.log(`${what}: ${seconds.map((value) => value.toFixed(2)).join(", ")} s`)
  for (const value of seconds) {
    t.true(value >= 4, `${what}: ${value} s is sooner than suspicion allows`)
    t.true(value <= 36, `${what}: ${value} s`)
  }
}

for (const encrypted of [true, false]) {
  const how = encrypted ? "encrypted" : "plain"

  live(
    `${how}: two Troupe nodes, one of them in a thread, and three memberlist nodes form a ring without warnings`,
    async (t) => {
      t.timeout(120_000)
      const { us, them, all } = await mixed(encrypted)
      // Wait for several push/pulls, and until each node has probed every other.
      await sleep(10_000)
      await agree(all)
      t.deepEqual(warningsOf(them), [])
      for (const peer of us) {
        for (const { name } of us)
          t.deepEqual(peer.seen.find((member) => member.name === name)?.nodeMeta, nodeMeta, name)
        for (const { name } of them) t.is(peer.seen.find((member) => member.name === name)?.nodeMeta, undefined, name)
        // A stalled process misses a probe. Each successful probe then lowers the score by one.
        for (let probes = 0; probes < 8 && (await peer.counters()).healthScore > 0; probes++) await sleep(1_000)
        const { errors, healthScore, packetsReceived, streamsAccepted, streamsOpened } = await peer.counters()
        t.deepEqual(errors, {})
        t.is(healthScore, 0)
        t.true(packetsReceived > 10 && streamsAccepted + streamsOpened > 2)
      }
    },
  )

  live(`${how}: a killed Troupe node is removed by all, and rejoins when it restarts`, async (t) => {
    t.timeout(120_000)
    const { them, all, us } = await mixed(encrypted)
    const [victim, witness] = us
    if (!victim || !witness) throw new Error("two Troupe nodes are needed")
    const killedAt = Date.now()
    victim.kill()
    const rest = all.filter((peer) => peer !== victim)
    await until(
      () => rest.every((peer) => !peer.members().includes(victim.name)),
      () => JSON.stringify(witness.states()),
      40_000,
    )
    within(t, `kill -9 of a Troupe node, ${how}`, rest, victim, killedAt)
    t.deepEqual(warningsOf(them, victim), [])

    const again = await startTroupe({
      name: victim.name,
      bindAddress: victim.address,
      bindPort: victim.port,
      profile,
      ...(encrypted ? { secretKey: secret } : {}),
    })
    again.join(witness)
    await agree([again, ...rest])
  })

  live(`${how}: a killed real node is dropped by all`, async (t) => {
    t.timeout(120_000)
    const { them, all, us } = await mixed(encrypted)
    const victim = them[1]
    if (!victim) throw new Error("three real nodes")
    const killedAt = Date.now()
    victim.kill()
    const rest = all.filter((peer) => peer !== victim)
    await until(
      () => rest.every((peer) => !peer.members().includes(victim.name)),
      () => JSON.stringify(us[0]?.states()),
      40_000,
    )
    within(t, `kill -9 of a real one, ${how}`, rest, victim, killedAt)
    t.deepEqual(
      us.map((peer) => peer.states()[victim.name]),
      ["dead", "dead"],
    )
    t.deepEqual(warningsOf(them, victim), [])
  })

  live(`${how}: a leave of either implementation spreads at once, without suspicion`, async (t) => {
    t.timeout(120_000)
    const { them, all, us } = await mixed(encrypted)
    for (const leaver of [us[1], them[2]]) {
      if (!leaver) throw new Error("five nodes")
      const leftAt = Date.now()
      leaver.leave()
      const rest = all.filter((peer) => peer !== us[1] && peer !== leaver)
      await until(
        () => rest.every((peer) => !peer.members().includes(leaver.name)),
        () => leaver.name,
      )
      const seconds = rest.map((peer) => ((peer.departureMs(leaver.name) ?? Infinity) - leftAt) / 1000)
      t.log(`leave of ${leaver.name}, ${how}: ${seconds.map((value) => value.toFixed(2)).join(", ")} s`)
      for (const value of seconds) t.true(value < 4, `${value} s: sooner than any suspicion`)
      t.is(us[0]?.states()[leaver.name], "left")
      await leaver.end()
    }
    t.deepEqual(warningsOf(them), [])
  })
}

live(
  "without a key, a forged dead message at the highest incarnation is ignored by Troupe but removes the node from memberlist",
  async (t) => {
    t.timeout(240_000)
    const { us, them, all } = await mixed(false)
    const [witness, victim] = us
    if (!witness || !victim) throw new Error("two Troupe nodes are needed")
    const forEver = encodeMessage({
      kind: "dead",
      node: victim.name,
      from: "forger",
      incarnation: 0xffff_ffff,
    })
    const outsider = createSocket("udp4")
    for (const { port, address } of all) outsider.send(forEver, port, address)
    await until(
      () => them.every((peer) => !peer.members().includes(victim.name)),
      () => "memberlist believes it",
    )
    outsider.close()
    for (const peer of us) t.is(peer.states()[victim.name], "alive")
    // Each memberlist node reaps the member after 30 s, and may meanwhile learn of it again from one that has not.
    const names = all.map(({ name }) => name).sort()
    const views = () => all.map((peer) => `${peer.name}: ${peer.members().sort().join(" ")}`).join("; ")
    await until(() => all.every((peer) => peer.members().sort().join() === names.join()), views, 200_000)
    t.is(witness.departureMs(victim.name), undefined)
    t.true(((await victim.counters()).errors["incarnation-too-high"] ?? 0) > 0)
  },
)

live(
  "of three nodes, a killed one of either implementation is removed after the minimum suspicion timeout",
  async (t) => {
    t.timeout(120_000)
    const trio = [await ours("ours-a", true), await ours("ours-b", true), await theirs("real-a", true)] as const
    trio[0].join(trio[2])
    trio[1].join(trio[2])
    await agree(trio)
    const killedAt = Date.now()
    trio[2].kill()
    const rest = [trio[0], trio[1]]
    await until(
      () => rest.every((peer) => !peer.members().includes("real-a")),
      () => "",
      40_000,
    )
    within(t, "kill -9 of a real one, three nodes", rest, trio[2], killedAt)
  },
)

live("a mixed ring works with a label, and with compression only on Troupe's side", async (t) => {
  t.timeout(120_000)
  const flags = [
    "-label",
    "blue",
    "-compress=false",
    "-push-pull",
    "3s",
    "-key",
    hex(deriveMetallbKey(Buffer.from(secret))),
  ]
  const config = { bindPort: 0, profile, secretKey: secret, label: "blue" }
  const us = await startTroupe({ name: "ours-a", bindAddress: nextAddress(), ...config })
  const them = [
    await startMemberlist(program, "real-a", nextAddress(), flags),
    await startMemberlist(program, "real-b", nextAddress(), flags),
  ] as const
  us.join(them[0])
  them[1].join(us)
  await agree([us, ...them])
  const streams = async () => (await us.counters()).streamsAccepted
  const before = await streams()
  const endMs = performance.now() + 30_000
  while ((await streams()) === before && performance.now() < endMs)
    await new Promise((resolve) => setTimeout(resolve, 100))
  t.true((await streams()) > before, "a sync that a real node began")
  t.deepEqual(warningsOf(them), [])
  await agree([us, ...them])
})

live("a mixed ring works with the key that MetalLB derives from the Secret since v0.16", async (t) => {
  t.timeout(120_000)
  const [, key = new Uint8Array()] = deriveMetallbKeys(Buffer.from(secret))
  const newer = (name: string) => startMemberlist(program, name, nextAddress(), ["-push-pull", "3s", "-key", hex(key)])
  const [oursA, oursB] = [await ours("ours-a", true), await ours("ours-b", true)]
  const [realA, realB] = [await newer("real-a"), await newer("real-b")]
  oursA.join(realA)
  realB.join(oursA)
  oursB.join(oursA)
  await agree([oursA, oursB, realA, realB])
  t.false(
    oursA.log.some((line) => line.includes("partial join")),
    "the second attempt follows at once",
  )
  // All nodes must reach each other for several seconds. Otherwise they would be suspected and declared dead.
  const endMs = performance.now() + 8_000
  while (performance.now() < endMs) {
    await sleep(100)
    await agree([oursA, oursB, realA, realB])
  }
})

requires(linux, memberlistBuild, ipv6Loopback).serial("IPv6", async (t) => {
  t.timeout(120_000)
  const us = await startTroupe({ name: "ours-a", bindAddress: "::1", bindPort: 0, profile, secretKey: secret })
  const flags = ["-push-pull", "3s", "-key", hex(deriveMetallbKey(Buffer.from(secret)))]
  const them = await startMemberlist(program, "real-a", "::1", flags)
  us.join(them)
  await agree([us, them])
  them.leave()
  await until(
    () => us.states()["real-a"] === "left",
    () => JSON.stringify(us.states()),
  )
  t.deepEqual(warningsOf([them]), [])
})

requires(linux, memberlistBuild, ipv6Loopback).serial(
  "nodes of different IP families form one ring over TCP",
  async (t) => {
    t.timeout(120_000)
    const six = await startTroupe({ name: "ours-a", bindAddress: "::1", bindPort: 0, profile, secretKey: secret })
    const four = await ours("ours-b", true)
    const them = await theirs("real-a", true)
    six.join(four)
    four.join(them)
    await agree([six, four, them])
    t.pass()
  },
)

live(
  "nodes with different keys reject each other and log the reason, and an unencrypted node is rejected too",
  async (t) => {
    t.timeout(120_000)
    const host = await theirs("real-a", true)
    const outsider = await startTroupe({
      name: "outsider",
      bindAddress: nextAddress(),
      bindPort: 0,
      profile,
      secretKey: "other",
    })
    const plain = await ours("plain", false)
    for (const peer of [outsider, plain]) peer.join(host)
    const failed = (peer: TroupePeer) => peer.log.some((line) => line.includes("partial join"))
    await until(
      () => failed(outsider) && failed(plain),
      () => outsider.log.join("\n"),
    )
    host.join(outsider)
    await until(
      async () =>
        Object.keys((await outsider.counters()).errors).length > 0 && (await outsider.counters()).streamsAccepted > 0,
      "the outsider has refused the host's stream",
    )
    t.deepEqual(
      [host, outsider, plain].map((peer) => peer.members()),
      [["real-a"], ["outsider"], ["plain"]],
    )
    t.false([...outsider.log, ...plain.log, ...host.log].some((line) => line.includes(secret)))
  },
)
