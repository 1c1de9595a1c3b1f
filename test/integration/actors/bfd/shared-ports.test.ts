// Tests BFD beside a real bfdd on the same host, such as that of frr-k8s.
import test, { type ExecutionContext } from "ava"
import type { BfdSessionId } from "../../../../actors/bfd/messages.ts"
import { address, type Frr, Network } from "../../../support/bfd/network.ts"
import { frrRouter, vrfDevices } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { eventually, until } from "../../../support/until.ts"

const live = requires(frrRouter)

const networks: Network[] = []
test.after.always(async () => {
  for (const each of networks) await each.down()
})

/** A detection time of three seconds tolerates a busy machine. `outlast` waits for longer than that. */
const profile = { transmitInterval: 50, receiveInterval: 50, detectMultiplier: 60 }
const linkLocal = { host: "fe80::ff:fe00:a", client: "fe80::ff:fe00:b" }
const direct: BfdSessionId = { peer: address.client, multihop: false }
/** The pairs of addresses between which the other bfdd has sessions. */
const others = [
  { host: "192.0.2.8", client: "192.0.2.9" },
  { host: "2001:db8::8", client: "2001:db8::9" },
] as const

/** Returns FRR's configuration for peers such as `192.0.2.1 multihop`. */
const configure = (...peers: readonly string[]): readonly string[] => [
  "bfd",
  ...peers.flatMap((peer) => [
    ` peer ${peer}`,
    "  transmit-interval 50",
    "  receive-interval 50",
    "  detect-multiplier 60",
    " exit",
  ]),
  "exit",
]
const toHost = ({ host, client }: { host: string; client: string }) => `${host} local-address ${client}`
const toClient = ({ host, client }: { host: string; client: string }) => `${client} local-address ${host}`

async function createNetwork(name: string, sharesPorts: boolean): Promise<Network> {
  const net = new Network(name)
  networks.push(net)
  for (const { host, client } of others) {
    // The kernel does not select these as a source: the one is secondary, and the other deprecated.
    const options = host.includes(":") ? ["nodad", "preferred_lft", "0"] : []
    const length = host.includes(":") ? 64 : 24
    await net.wire.onHost("ip", "address", "add", `${host}/${length}`, "dev", "eth0", ...options)
    await net.wire.onClient("ip", "address", "add", `${client}/${length}`, "dev", "eth0", ...options)
  }
  await net.speaker.line<{ kind: string }>(({ kind }) => kind === "up", 60_000)
  net.send({ kind: "bfd-ports", sharesPorts })
  return net
}

function startSessions(net: Network, sessions: readonly BfdSessionId[], more = {}): void {
  net.send({ kind: "sessions", sessions: sessions.map((id) => ({ ...id, profile: { ...profile, ...more } })) })
}

/** Waits until each session has received packets for longer than its detection time, and asserts that none has gone down. */
async function outlast(t: ExecutionContext, net: Network, sessions: readonly BfdSessionId[]): Promise<void> {
  const starts = sessions.map((id) => net.session(id)?.counters.controlPacketInput ?? 0)
  for (const [index, id] of sessions.entries()) {
    const { counters } = await net.settled(id, (starts[index] ?? 0) + 80)
    t.is(counters.sessionDownEvents, 0, id.peer)
  }
}

const countUp = (frr: Frr): number => frr.vtysh("show bfd peers").match(/Status: up/g)?.length ?? 0
const listErrors = (net: Network) => net.speaker.lines.filter((line) => (line as { level?: string }).level === "error")

/** Returns true if a process without our sockets' consent can bind the port, as a local user who takes packets would. */
const canShare = (net: Network): Promise<boolean> =>
  net.wire
    .onHost(
      process.execPath,
      "--eval",
      'dgram.createSocket({ type: "udp4", reuseAddr: true }).bind(3784, () => process.exit(0))',
    )
    .then(
      () => true,
      () => false,
    )

for (const first of ["bfdd", "the speaker"])
  live(`with shared ports, all sessions of both programs work if ${first} starts first`, async (t) => {
    const net = await createNetwork(first === "bfdd" ? "before" : "after", true)
    const sessions: readonly BfdSessionId[] = [
      direct,
      { peer: address.client6, multihop: false },
      { peer: linkLocal.client, interface: "eth0", multihop: false },
      { peer: "198.51.100.1", multihop: true },
    ]
    const router = await net.frr(
      "client",
      configure(
        toHost(address),
        toHost({ host: address.host6, client: address.client6 }),
        `${toHost(linkLocal)} interface eth0`,
        `${address.host} multihop local-address 198.51.100.1`,
        ...others.map(toHost),
      ),
    )

    if (first === "the speaker") {
      startSessions(net, sessions)
      await eventually(t, (t) => t.is(countUp(router), sessions.length))
    }
    const bfdd = await net.frr("host", configure(...others.map(toClient)))
    await eventually(t, (t) => t.is(countUp(bfdd), others.length))
    startSessions(net, sessions)

    await outlast(t, net, sessions)
    t.is(countUp(router), sessions.length + others.length)
    t.notRegex(bfdd.vtysh("show bfd peers counters"), /Session down events: [1-9]/)
    t.deepEqual(listErrors(net), [])
  })

live("a taken port names the remedy, which works at once and ends only when the other bfdd has gone", async (t) => {
  const net = await createNetwork("toggle", false)
  await net.frr("client", configure(toHost(address)))
  // The bfdd of FRR 10.7 leaves the ports free while it has no peer.
  const bfdd = await net.frr("host", configure(toClient(others[0])))
  startSessions(net, [direct], { echoMode: true })
  const { diagnostic } = await net.reached(direct, ({ portTaken }) => portTaken === true)
  t.regex(diagnostic, /port 3784.* frr-k8s .* ConfigMap troupe-share-bfd-ports/)
  await eventually(t, (t) => t.regex(JSON.stringify(listErrors(net)), /frr-k8s .* ConfigMap troupe-share-bfd-ports/))

  net.send({ kind: "bfd-ports", sharesPorts: true })
  await net.reached(direct, ({ echo, counters }) => echo === "active" && counters.echoPacketInput > 5)
  startSessions(net, [direct])
  net.send({ kind: "bfd-ports", sharesPorts: false })
  await outlast(t, net, [direct])

  await bfdd.program.stop()
  await eventually(t, async (t) => t.false(await canShare(net)))
  await outlast(t, net, [direct])
  net.send({ kind: "bfd-ports", sharesPorts: true })
  await eventually(t, async (t) => t.true(await canShare(net)))
})

live(
  "a router that sends from another address is heard once bfdd has gone, and also after it has returned",
  async (t) => {
    const net = await createNetwork("source", true)
    const second: BfdSessionId = { peer: others[0].client, multihop: false }
    await net.frr("client", configure(address.host))
    const bfdd = await net.frr("host", [])
    startSessions(net, [second])
    await net.reached(second, ({ counters }) => counters.controlPacketOutput > 0)
    await bfdd.program.stop()
    await outlast(t, net, [second])

    await net.frr("host", [])
    await outlast(t, net, [second])
  },
)

live("a router's Echo packets for IPv6 return without the other bfdd, which may end at any time", async (t) => {
  const net = await createNetwork("echo", true)
  const session: BfdSessionId = { peer: address.client6, multihop: false }
  const peer = toHost({ host: address.host6, client: address.client6 })
  const router = await net.frr("client", configure(`${peer}\n  echo-mode`))
  const bfdd = await net.frr("host", [])
  process.kill(bfdd.program.pid, "SIGSTOP")
  startSessions(net, [session])
  await eventually(t, (t) => t.regex(router.vtysh("show bfd peers counters"), /Echo packet input: \d\d/))
})

requires(frrRouter, vrfDevices)(
  "with shared ports, a session in a VRF works beside bfdd, in both orders",
  async (t) => {
    const net = await createNetwork("vrf", true)
    const onHost = (command: string) => net.wire.onHost("ip", ...command.split(" "))
    await onHost("link add red up type vrf table 100")
    await onHost("link set eth0 master red")
    const inVrf = { ...direct, vrf: "red" }
    const router = await net.frr("client", configure(toHost(address), toHost(others[0])))

    for (const isFirst of [true, false]) {
      const bfdd = await net.frr("host", configure(`${toClient(others[0])} vrf red`))
      if (isFirst) await until(() => countUp(bfdd) === 1, "bfdd has no session")
      startSessions(net, [inVrf])
      await eventually(t, (t) => t.is(countUp(router), 2))
      await outlast(t, net, [inVrf])
      t.is(countUp(bfdd), 1)
      await bfdd.program.stop()
      await outlast(t, net, [inVrf])
    }
  },
)
