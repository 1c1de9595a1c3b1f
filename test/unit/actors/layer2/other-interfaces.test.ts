// A node announces on its cable, which has the gossip address. Then another interface on the same segment comes up.
import test from "ava"
import { layer2Actor, type Layer2Message } from "../../../../actors/layer2/layer2.ts"
import type { LivenessConfig } from "../../../../actors/layer2/messages.ts"
import { defaultDetectionMs } from "../../../../cluster/liveness/settings.ts"
import type { NetworkInterface, PacketSocketApi } from "../../../../common/host-network.ts"
import { buildGratuitousArpFrames } from "../../../../protocols/arp/gratuitous.ts"
import { formatMac } from "../../../../protocols/ethernet/mac.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { createActorRef, startActorSystem } from "../../../../supervision/system.ts"
import { ip } from "../../../support/arp/frames.ts"
import { fullTable, type Layer2Entry } from "../../../support/speaker/tables.ts"
import { recordingLog } from "../../../support/supervision/harness.ts"

const vip = "10.0.0.100"
const gossipAddress = "10.0.0.1"
const clientMac = Uint8Array.of(2, 9, 9, 9, 9, 9)
const settings = {
  liveness: true,
  conflictPolicy: "cease",
  detectionMs: defaultDetectionMs,
  restartMs: 0,
  gossip: true,
} as const
const toAddresses = (...list: readonly string[]) =>
  list.map((address) => ({ address, prefixLength: address.includes(":") ? 64 : 24, tentative: false }))

type Card = "eth0" | "wlan0"
type Sent = "announcement" | "reply" | "heartbeat" | "request"

function classify(frame: Uint8Array): Sent {
  const bytes = Buffer.from(frame)
  if (bytes.readUInt16BE(12) === 0x88b5) return "heartbeat"
  const isGroup = bytes.readUInt8(0) % 2 === 1
  const isClaim = bytes.readUInt16BE(12) === 0x0806 ? bytes.subarray(28, 32).join(".") === vip : bytes[54] === 136
  if (!isClaim) return "request"
  return isGroup ? "announcement" : "reply"
}

/** Returns when the first burst on the cable is over. `wlan0` is still down, and has the properties of `second`. */
async function setUp(second: Partial<NetworkInterface> = {}, entry: Partial<Layer2Entry> = {}) {
  const sim = simulate(1)
  const cards = ["eth0", "wlan0"] as const
  const host = sim.environment("a", {
    interfaces: cards.map((name, i) => ({
      name,
      segment: "lan",
      addresses: [`10.0.0.${i + 1}`, `2001:db8::${i + 1}`, `fe80::${i + 1}`],
    })),
  })
  sim.network.setLink("a", "wlan0", false)

  const changes: Record<string, Partial<NetworkInterface>> = { wlan0: second }
  const listLinks = () => {
    const listed = host.packets.interfaces()
    return (listed.ok ? listed.value : []).map((link) => ({ ...link, ...changes[link.name] }))
  }
  const sent: { readonly card: string | undefined; readonly kind: Sent }[] = []
  const packets: PacketSocketApi = {
    ...host.packets,
    interfaces: () => ({ ok: true, value: listLinks() }),
    open(filter, handlers) {
      const socket = host.packets.open(filter, handlers)
      if (!socket.ok) return socket
      const card = listLinks().find(({ index }) => index === filter.interfaceIndex)?.name
      const send = (frame: Uint8Array) => {
        sent.push({ card, kind: classify(frame) })
        return socket.value.send(frame)
      }
      return { ok: true, value: { ...socket.value, send } }
    },
  }
  const system = startActorSystem({ name: "layer2", environment: { ...host, packets }, log: recordingLog() })
  system.spawn({ id: "layer2", actor: layer2Actor, config: {} })
  const layer2 = createActorRef<Layer2Message>("/layer2")
  system.send(layer2, { kind: "keys", keys: [new Uint8Array(16)] })

  const client = sim.environment("client", { interfaces: [{ name: "eth0", segment: "lan", addresses: ["10.0.0.9"] }] })
  const socket = client.packets.open({ interfaceIndex: 2, frames: "arp" }, { frame: () => {}, error: () => {} })
  if (!socket.ok) throw new Error(socket.error.message)
  const [request = new Uint8Array()] = buildGratuitousArpFrames(clientMac, ip(vip)).map((frame) => frame.slice())
  request.set([10, 0, 0, 9], 28)

  const node = {
    listLinks,
    setLink: (card: Card, isUp: boolean) => sim.network.setLink("a", card, isUp),
    /** Changes a card that is up. */
    change(card: Card, change: Partial<NetworkInterface>) {
      changes[card] = change
      node.setLink(card, true)
    },
    setTable(change: Partial<Layer2Entry>, config: Partial<LivenessConfig> = {}) {
      system.send(
        layer2,
        fullTable([{ ip: vip, interfaces: "all", ...entry, ...change }], {
          ...settings,
          self: "a",
          members: [],
          gossipAddress,
          ...config,
        }),
      )
    },
    /** Another host announces the address. */
    claim() {
      for (const frame of buildGratuitousArpFrames(clientMac, ip(vip))) socket.value.send(frame)
    },
    /** Lets time pass, and returns the kinds of frames that `wlan0` sends. A client asks, because a silent link gets no reminders. */
    async watch(ms: number): Promise<ReadonlySet<Sent>> {
      sent.length = 0
      for (let passedMs = 0; passedMs < ms; passedMs += 500) {
        socket.value.send(request)
        await sim.runFor(500)
      }
      return new Set(sent.flatMap(({ card, kind }) => (card === "wlan0" ? kind : [])))
    },
    announcesWithin: async (ms: number) => (await node.watch(ms)).has("announcement"),
  }
  node.setTable({})
  await node.watch(6000)
  return node
}

/** Returns between the reminders that `wlan0` would send after 16 and 32 s, so that none can pass for a burst. */
async function setUpHeld() {
  const node = await setUp()
  node.setLink("wlan0", true)
  if (await node.announcesWithin(18_000)) throw new Error("wlan0 has announced the address")
  return node
}

for (const [name, link] of [
  ["a guest's macvtap", { kind: "macvtap" }],
  ["a VRRP backup's macvlan", { kind: "macvlan", mac: Uint8Array.of(0, 0, 0x5e, 0, 1, 51) }],
] as const)
  test(`nothing is sent on ${name}, also when an address moves to the node`, async (t) => {
    const node = await setUp({ ...link, addresses: toAddresses("fe80::2") })
    node.setLink("wlan0", true)
    t.deepEqual(await node.watch(3000), new Set())
    node.setTable({ role: "standby", ahead: ["b"] })
    t.deepEqual(await node.watch(3000), new Set())
    node.setTable({})
    t.deepEqual(await node.watch(3000), new Set())
  })

test("an interface that comes up answers and sends heartbeats, but no burst and no reminder", async (t) => {
  const node = await setUp()
  node.setLink("wlan0", true)
  const sent = await node.watch(40_000)
  t.deepEqual([sent.has("reply"), sent.has("heartbeat"), sent.has("announcement")], [true, true, false])
})

test("an IPv6 address is held back too, when NDP starts after duplicate address detection", async (t) => {
  const node = await setUp({ addresses: toAddresses("10.0.0.2") }, { ip: "2001:db8::100" })
  node.setLink("wlan0", true)
  t.false(await node.announcesWithin(2000))
  node.change("wlan0", {})
  t.false(await node.announcesWithin(10_000))
  node.setLink("eth0", false)
  t.true(await node.announcesWithin(5000))
})

for (const [name, entry] of [
  ["the gossip card lacks the address's subnet", { ip: "2001:db8:1::100" }],
  ["the L2Advertisement names interfaces", { interfaces: ["eth0", "wlan0"] }],
] as const)
  test(`nothing is held back if ${name}`, async (t) => {
    const node = await setUp({}, entry)
    node.setLink("wlan0", true)
    t.true(await node.announcesWithin(2000))
  })

test("nothing is held back if the gossip card has just gone down", async (t) => {
  const node = await setUp()
  node.setLink("eth0", false)
  await node.watch(defaultDetectionMs + 500)
  node.setLink("wlan0", true)
  t.true(await node.announcesWithin(2000))
})

test("the gossip card announces when it comes up, even before it has its address back", async (t) => {
  const node = await setUp()
  node.change("eth0", { addresses: toAddresses("10.0.0.2") })
  node.change("wlan0", { addresses: toAddresses(gossipAddress) })
  await node.watch(18_000)
  node.change("wlan0", { addresses: [] })
  node.setLink("wlan0", false)
  await node.watch(defaultDetectionMs + 500)
  node.setLink("wlan0", true)
  t.true(await node.announcesWithin(2000))
})

test("an interface that comes up during a gap in the gossip card's address is held back too", async (t) => {
  const node = await setUp()
  node.change("eth0", { addresses: [] })
  await node.watch(500)
  node.setLink("wlan0", true)
  t.false(await node.announcesWithin(2000))
  node.change("eth0", {})
  t.false(await node.announcesWithin(20_000))
})

test("the hold ends when DHCP gives the interface a narrower subnet than the gossip card's", async (t) => {
  const node = await setUp({ addresses: [] })
  node.change("eth0", { addresses: [{ address: gossipAddress, prefixLength: 16, tentative: false }] })
  await node.watch(500)
  node.setLink("wlan0", true)
  t.false(await node.announcesWithin(2000))
  node.change("wlan0", {})
  t.true(await node.announcesWithin(2000))
})

test("the hold ends 3 s after the gossip card counts as down", async (t) => {
  const node = await setUpHeld()
  node.setLink("eth0", false)
  t.false(await node.announcesWithin(defaultDetectionMs + 2500))
  t.true(await node.announcesWithin(1000))
  await node.watch(5000)
  t.true(await node.announcesWithin(6000), "the reminders follow")
})

test("the hold ends if the gossip card is down, although a VLAN or its parent has the same MAC", async (t) => {
  const node = await setUpHeld()
  node.change("eth0", { name: "eth0-parent", addresses: [] })
  t.true(await node.announcesWithin(4000))
})

type Node = Awaited<ReturnType<typeof setUp>>
const peer = { name: "b", address: ip("10.0.0.3"), port: 7946, macs: [] } as const
const waysOut: Readonly<Record<string, (node: Node) => unknown>> = {
  "the gossip address moves to the interface"(node) {
    node.change("eth0", { addresses: [] })
    node.change("wlan0", { addresses: toAddresses(gossipAddress) })
  },
  "gossip starts to use the interface's address": (node) => node.setTable({}, { gossipAddress: "10.0.0.2" }),
  "the interface gets the gossip card's MAC, as a bridge does from its port"(node) {
    const [{ mac } = { mac: new Uint8Array() }] = node.listLinks()
    node.change("wlan0", { mac })
  },
  "the L2Advertisement names the interface": (node) => node.setTable({ interfaces: ["wlan0"] }),
  async "the address moves away and back"(node) {
    node.setTable({ role: "standby", ahead: ["b"] })
    await node.watch(500)
    node.setTable({})
  },
  async "the clients are called back from a speaker that was out of contact"(node) {
    node.setTable({}, { members: [{ ...peer, state: "dead" }] })
    await node.watch(500)
    node.setTable({}, { members: [{ ...peer, state: "alive" }] })
  },
}
for (const [name, cause] of Object.entries(waysOut))
  test(`the hold ends when ${name}`, async (t) => {
    const node = await setUpHeld()
    await cause(node)
    t.true(await node.announcesWithin(2500))
  })

test("the hold ends when the node gives way to another host, so that it can take the address back", async (t) => {
  const node = await setUpHeld()
  for (let i = 0; i < 2; i++) {
    node.claim()
    await node.watch(500)
  }
  t.false((await node.watch(500)).has("reply"))
  t.true(await node.announcesWithin(60_000))
})

test("an interface that returns fetches the clients from the node that took over on its segment", async (t) => {
  const sim = simulate(1)
  const nodes = ["a", "b"].map((name, i) => {
    const address = ip(`10.0.0.${i + 1}`)
    const host = sim.environment(name, {
      interfaces: [
        { name: "eth0", segment: "lan", addresses: [address] },
        { name: "eth1", segment: "clients", addresses: [] },
      ],
    })
    const links = host.packets.interfaces()
    const macs = (links.ok ? links.value : []).map(({ mac }) => formatMac(mac))
    return { host, member: { name, address, port: 7946, state: "alive", macs } as const }
  })

  for (const { host, member } of nodes) {
    const system = startActorSystem({ name: "layer2", environment: host, log: recordingLog() })
    system.spawn({ id: "layer2", actor: layer2Actor, config: {} })
    const layer2 = createActorRef<Layer2Message>("/layer2")
    system.send(layer2, { kind: "keys", keys: [new Uint8Array(16)] })
    const rank = member.name === "a" ? {} : ({ role: "standby", ahead: ["a"] } as const)
    const members = nodes.map((node) => node.member).filter((other) => other !== member)
    const config = { ...settings, self: member.name, members, gossipAddress: member.address }
    system.send(layer2, fullTable([{ ip: vip, interfaces: "all", ...rank }], config))
  }

  let announcer: string | undefined
  const onFrame = (frame: Uint8Array) => {
    const source = formatMac(frame.subarray(6, 12))
    if (classify(frame) === "announcement")
      announcer = nodes.find(({ member }) => member.macs.includes(source))?.member.name
  }
  const client = sim.environment("client", { interfaces: [{ name: "eth0", segment: "clients", addresses: [] }] })
  const socket = client.packets.open({ interfaceIndex: 2, frames: "arp" }, { frame: onFrame, error: () => {} })
  if (!socket.ok) throw new Error(socket.error.message)
  // The last node on a segment takes over only if it hears another host.
  const runFor = async (ms: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 500) {
      for (const frame of buildGratuitousArpFrames(clientMac, ip("10.0.0.9"))) socket.value.send(frame)
      await sim.runFor(500)
    }
  }

  await runFor(10_000)
  sim.network.setLink("a", "eth1", false)
  await runFor(10_000)
  t.is(announcer, "b")
  sim.network.setLink("a", "eth1", true)
  await runFor(2000)
  t.is(announcer, "a")
})

const noWaysOut: Readonly<Record<string, (node: Node) => unknown>> = {
  "the gossip card loses its address, but not its link": (node) => node.change("eth0", { addresses: [] }),
  "the gossip card loses the subnet, but keeps the gossip address": (node) =>
    node.change("eth0", { addresses: [{ address: gossipAddress, prefixLength: 32, tentative: false }] }),
  async "the cable is back within the 3 s"(node) {
    node.setLink("eth0", false)
    await node.watch(defaultDetectionMs + 2000)
    node.setLink("eth0", true)
  },
  "the L2Advertisement names only the gossip card": (node) => node.setTable({ interfaces: ["eth0"] }),
  "the address moves away": (node) => node.setTable({ role: "handing-over", ahead: ["b"] }),
}
for (const [name, cause] of Object.entries(noWaysOut))
  test(`the interface announces nothing if ${name}`, async (t) => {
    const node = await setUpHeld()
    await cause(node)
    t.false(await node.announcesWithin(20_000))
  })
