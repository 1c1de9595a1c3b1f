import test, { type ExecutionContext } from "ava"
import dgram from "node:dgram"
import net from "node:net"
import { gossipActor, type GossipMessage } from "../../../../cluster/gossip.ts"
import { type GossipConfig, parsePeer, resolveGossipConfig } from "../../../../cluster/gossip-config.ts"
import { type GossipCounters, type Member, type MembersUpdate, membersTopic } from "../../../../cluster/messages.ts"
import type { Actor } from "../../../../supervision/actor.ts"
import type { ActorRef } from "../../../../supervision/reference.ts"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { startActorSystem, type ActorSystem } from "../../../../supervision/system.ts"
import { recordingLog } from "../../../support/supervision/harness.ts"
import { until } from "../../../support/until.ts"
import { expectCrashes } from "../../../support/crashes.ts"
import { followMembers } from "../../../support/gossip/members.ts"

expectCrashes(/gossip cannot bind|bindAddress "\?"/)

/** Short intervals keep the tests fast. A stream may take as long as a busy machine needs. */
const profile = {
  probeIntervalMs: 500,
  probeTimeoutMs: 200,
  gossipIntervalMs: 20,
  pushPullIntervalMs: 500,
  tcpTimeoutMs: 60_000,
}
const base: GossipConfig = { name: "a", bindAddress: "127.0.0.1", bindPort: 0, profile }

interface Line {
  readonly level: string
  readonly message: string
  readonly fields: Readonly<Record<string, unknown>>
}
interface Node {
  readonly system: ActorSystem
  readonly ref: ActorRef<GossipMessage>
  readonly updates: { readonly members: readonly Member[]; readonly isJoining: boolean | undefined }[]
  port(): number
  names(): string[]
}

function ring(t: ExecutionContext) {
  const lines: Line[] = []
  const at =
    (level: string) =>
    (message: string, fields: Readonly<Record<string, unknown>> = {}) =>
      void lines.push({ level, message, fields })
  const log = { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") }
  let count = 0

  async function node(config: GossipConfig): Promise<Node> {
    const system = startActorSystem({ name: "test", environment: createRealEnvironment(), log })
    t.teardown(() => system.stop())
    const id = `${config.name}-${++count}`
    const updates: Node["updates"] = []
    const listMembers = followMembers()
    const listener: Actor<null, null, MembersUpdate> = {
      kind: "listener",
      start(_, context) {
        context.subscribe(membersTopic)
        return null
      },
      receive(state, message) {
        updates.push({ members: listMembers(message), isJoining: message.update.header?.isJoining })
        return state
      },
    }

    system.spawn({ id: `listener-${id}`, actor: listener, config: null })
    const ref = system.spawn({ id, actor: gossipActor, config: structuredClone(config) })
    await until(
      () => updates.length > 0,
      () => `${config.name} started`,
    )

    const last = () => updates.at(-1)?.members ?? []
    return {
      system,
      ref,
      updates,
      port: () => last().find(({ name }) => name === config.name)?.port ?? 0,
      names: () => last().flatMap(({ name, state }) => (state === "alive" ? [name] : [])),
    }
  }

  async function counters(of: Node): Promise<GossipCounters> {
    const response = await of.system.ask<GossipMessage, GossipCounters>(
      of.ref,
      (replyTo) => ({ kind: "counters", replyTo }),
      20_000,
    )
    if (!response.ok) throw new Error(response.error.kind)
    return response.value
  }

  return { lines, node, counters }
}

const join = (node: Node, ...others: Node[]) =>
  node.system.send(node.ref, { kind: "peers", addresses: others.map((other) => `127.0.0.1:${other.port()}`) })
const together = (nodes: readonly Node[]) =>
  until(
    () => nodes.every((node) => node.names().length === nodes.length),
    () => JSON.stringify(nodes.map((node) => node.names())),
  )

for (const secretKey of ["MDEyMzQ1Njc4OWFiY2RlZg", undefined]) {
  test(`three actors form a ring and detect a leave and a failure: ${secretKey ? "encrypted" : "plain"}`, async (t) => {
    const { lines, node } = ring(t)
    const security = secretKey === undefined ? {} : { secretKey }
    const [a, b, c] = [
      await node({ ...base, ...security }),
      await node({ ...base, ...security, name: "b" }),
      await node({ ...base, ...security, name: "c" }),
    ]
    t.deepEqual(a.updates[0], {
      isJoining: true,
      members: [{ name: "a", address: "127.0.0.1", port: a.port(), state: "alive" }],
    })
    join(b, a)
    join(c, b, a)
    await together([a, b, c])

    const left = await c.system.ask<GossipMessage, { kind: "left" }>(
      c.ref,
      (replyTo) => ({ kind: "leave", replyTo }),
      10_000,
    )
    t.true(left.ok)
    const stateOf = (seen: Node, name: string) =>
      seen.updates.at(-1)?.members.find((member) => member.name === name)?.state
    await until(
      () => stateOf(a, "c") === "left" && stateOf(b, "c") === "left",
      () => "left",
    )

    await b.system.stop()
    await until(
      () => stateOf(a, "b") === "dead",
      () => "dead",
    )
    t.true(
      a.updates.some(({ members }) => members.some(({ state }) => state === "suspect")),
      "suspicion is reported too",
    )

    const logged = (message: string) => lines.filter((line) => line.message === message)
    t.true(
      logged("node event - forcing sync").some(
        ({ level, fields }) =>
          level === "info" &&
          fields["node event"] === "NodeLeave" &&
          fields["node name"] === "c" &&
          fields["node addr"] === "127.0.0.1",
      ),
    )
    t.true(logged("memberlist join successfully").some(({ fields }) => fields["number of other nodes"] === 1))
    t.is(logged("leaving memberlist cluster").length, 1)
    t.is(logged("left memberlist cluster")[0]?.fields["error"], null)
    t.is(logged("no ml-secret-key set, memberlist traffic will not be encrypted").length > 0, secretKey === undefined)
    t.false(JSON.stringify(lines).includes(secretKey ?? "no such text"))
  })
}

test("joining is retried until the peers are up", async (t) => {
  const { lines, node, counters } = ring(t)
  const [a, early] = [await node(base), await node({ ...base, name: "early" })]
  const port = early.port()
  await early.system.stop()
  a.system.send(a.ref, { kind: "peers", addresses: [`127.0.0.1:${port}`, "", "nonsense"] })
  const failed = () => lines.filter(({ message }) => message === "partial join")
  await until(
    () => failed().length > 0,
    () => "a failed round",
  )
  t.like(failed()[0], { level: "info", fields: { op: "memberDiscovery", joined: 0, expected: 1 } })
  const late = await node({ ...base, name: "late", bindPort: port })
  await together([a, late])
  t.deepEqual((await counters(a)).errors, { "bad-peer": 1 })
})

test("a peer that does not listen is an error only after about 30 s", async (t) => {
  const simulator = simulate(1)
  const log = recordingLog()
  simulator.environment("b", { addresses: ["10.0.0.2"] })
  const system = startActorSystem({
    name: "a",
    environment: simulator.environment("a", { addresses: ["10.0.0.1"] }),
    log,
  })
  const config: GossipConfig = {
    name: "a",
    bindAddress: "10.0.0.1",
    bindPort: 7946,
    secretKey: "secret",
    profile: "lan",
  }
  system.send(system.spawn({ id: "gossip", actor: gossipActor, config }), { kind: "peers", addresses: ["10.0.0.2"] })
  const problems = () => log.lines.filter(({ level }) => level === "warn" || level === "error")
  await simulator.runFor(24_000)
  t.deepEqual(problems(), [])
  await simulator.runFor(16_000)
  t.like(problems(), [{ level: "error", message: "partial join" }])
})

test("garbage is counted, and logged once", async (t) => {
  const { lines, node, counters } = ring(t)
  const a = await node({ ...base, secretKey: "secret" })
  const socket = dgram.createSocket("udp4")
  for (let i = 0; i < 50; i++) socket.send(Buffer.alloc(60, 1), a.port(), "127.0.0.1")
  await until(
    () => lines.some(({ message }) => message.startsWith("packet-no-key-fits")),
    () => "a line",
  )
  let received = 0
  while (received < 50) ({ packetsReceived: received } = await counters(a))
  socket.close()
  t.deepEqual((await counters(a)).errors, { "packet-no-key-fits": 50 })
  t.is(lines.filter(({ message }) => message.startsWith("packet-no-key-fits")).length, 1)
})

/** Sends bytes on a new stream, and returns all that the node answers before it closes the stream. */
const exchange = (node: Node, hex: string) =>
  new Promise<string>((resolve) => {
    const socket = net.connect({ port: node.port(), host: "127.0.0.1", allowHalfOpen: true })
    const chunks: Buffer[] = []
    socket.on("data", (chunk: Buffer) => chunks.push(chunk))
    socket.on("error", () => undefined)
    socket.on("close", () => resolve(Buffer.concat(chunks).toString("latin1")))
    socket.on("end", () => socket.end())
    if (hex !== "") socket.write(Buffer.from(hex, "hex"))
  })

test("an idle or truncated stream is closed without an answer", async (t) => {
  const { node, counters } = ring(t)
  const a = await node({ ...base, profile: { ...profile, tcpTimeoutMs: 400 } })
  t.deepEqual(await Promise.all(["", "0d", "06"].map((hex) => exchange(a, hex))), ["", "", ""])
  t.is((await counters(a)).streamsAccepted, 3)
})

test("an invalid stream is closed and counted", async (t) => {
  const { node, counters } = ring(t)
  const a = await node(base)
  const [encrypted, label, nothing] = await Promise.all(
    ["0a000000100000", "f403616263", "0982a4416c676f00a3427566a3000302"].map((hex) => exchange(a, hex)),
  )
  t.is(label, "")
  for (const answer of [encrypted, nothing]) t.true((answer ?? "").length > 20, "the reason is given")
  const { errors } = await counters(a)
  t.like(errors, { "stream-wrong-label": 1, "stream-encrypted-unexpectedly": 1, "stream-inflates-to-nothing": 1 })
})

test("an invalid configuration is rejected by field and rule, without exposing a secret", (t) => {
  const refused = (change: Partial<GossipConfig>) => {
    const result = resolveGossipConfig({ ...base, secretKey: "very secret", ...change })
    return result.ok ? "accepted" : result.error
  }
  t.is(refused({ name: "" }), "the gossip node name must not be empty")
  t.is(refused({ bindAddress: "node-a" }), 'the gossip setting bindAddress "node-a" is not an IP address')
  t.is(refused({ bindPort: 70_000 }), "the gossip setting bindPort 70000 is not a port (0 to 65535)")
  t.is(
    refused({ bindAddress: "0.0.0.0" }),
    "the gossip setting advertise.address is required, because other nodes cannot connect to 0.0.0.0",
  )
  t.is(refused({ advertise: { address: "x" } }), 'the gossip setting advertise.address "x" is not an IP address')
  t.is(
    refused({ label: "x".repeat(256) }),
    "the gossip cluster name (memberlist label) has 256 bytes, but at most 255 are allowed",
  )
  t.is(refused({ profile: { probeIntervalMs: 0 } }), "the gossip setting probeIntervalMs must be above 0")
  t.is(
    refused({ profile: { gossipNodes: Number.NaN } }),
    "the gossip setting gossipNodes must be a number of at least 0, not NaN",
  )
  t.is(refused({ bindAddress: "::", advertise: { address: "2001:db8::1", port: 1 } }), "accepted")
})

test("an invalid configuration or a port in use crashes the actor with the reason", async (t) => {
  const { lines, node } = ring(t)
  const a = await node(base)
  a.system.spawn({ id: "bad", actor: gossipActor, config: { ...base, bindAddress: "?" } })
  a.system.spawn({ id: "taken", actor: gossipActor, config: { ...base, bindPort: a.port() } })
  const errors = () => lines.filter(({ level }) => level === "error").map(({ fields }) => String(fields["error"]))
  await until(
    () => new Set(errors()).size >= 2,
    () => JSON.stringify(errors()),
  )
  t.true(errors().some((text) => text.includes('the gossip setting bindAddress "?" is not an IP address')))
  t.true(errors().some((text) => text.includes(`gossip cannot bind UDP 127.0.0.1 port ${a.port()}`)))
})

test("an address is parsed with or without a port", (t) => {
  t.deepEqual(
    ["192.0.2.1", "192.0.2.1:1", "2001:DB8::1", "[2001:db8::1]:65535", "::ffff:192.0.2.1"].map((text) =>
      parsePeer(text, 7946),
    ),
    [
      { address: "192.0.2.1", port: 7946 },
      { address: "192.0.2.1", port: 1 },
      { address: "2001:db8::1", port: 7946 },
      { address: "2001:db8::1", port: 65_535 },
      { address: "192.0.2.1", port: 7946 },
    ],
  )
  for (const text of ["", "a", "192.0.2.1:0", "192.0.2.1:65536", "[::1]", "192.0.2.1:", "1.2.3:4", "[1.2.3]:4"])
    t.is(parsePeer(text, 7946), undefined, text)
})
