import test from "ava"
import type { NetworkInterface, PacketSocketFilter } from "../../../common/host-network.ts"
import { type Program, Wire } from "../../support/io/namespaces.ts"
import { until } from "../../support/until.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import type { PortCommand } from "./programs/port.ts"

const live = requires(namespaces, "arping", "ndisc6", "ping").serial
const wire = new Wire("port")
const portProgram = new URL("./programs/port.ts", import.meta.url)
const terminations = new URL("./programs/terminations.ts", import.meta.url)

test.beforeEach(() => wire.up())
test.afterEach.always(() => wire.down())

interface Line {
  readonly kind: string
  readonly code?: string
  readonly hex?: string
  readonly outcome?: { readonly ok: boolean; readonly value?: unknown; readonly error?: { readonly code: string } }
}
const send = (program: Program, command: PortCommand) => program.send(command)

async function interfaces(program: Program): Promise<readonly NetworkInterface[]> {
  program.lines.length = 0
  send(program, { kind: "interfaces" })
  const line = await program.line<Line>(({ kind }) => kind === "interfaces")
  return line.outcome?.value as readonly NetworkInterface[]
}

async function open(program: Program, frames: PacketSocketFilter["frames"], device = "eth0"): Promise<void> {
  const link = (await interfaces(program)).find(({ name }) => name === device)
  send(program, { kind: "open", at: { interfaceIndex: link?.index ?? 0, frames } })
  await program.line<Line & { ok: boolean }>(({ kind, ok }) => kind === "opened" && ok)
}

live("interfaces are listed with their attributes", async (t) => {
  await wire.onHost("ip", "link", "add", "br0", "type", "bridge")
  await wire.onHost("ip", "link", "add", "port0", "type", "veth")
  await wire.onHost("ip", "link", "set", "port0", "master", "br0")
  await wire.onHost("ip", "addr", "add", "192.0.2.7/28", "dev", "eth0")
  await wire.onHost("ip", "link", "set", "br0", "arp", "off")
  const program = wire.start(portProgram)
  const found = await interfaces(program)
  const of = (wanted: string) => found.find(({ name }) => name === wanted)
  t.like(of("lo"), { up: true, loopback: true, broadcast: false })
  t.like(of("eth0"), { up: true, loopback: false, broadcast: true, noArp: false, hasMaster: false })
  t.deepEqual(Object.values(of("eth0")?.mac ?? []), [2, 0, 0, 0, 0, 10])
  t.like(of("port0"), { up: false, hasMaster: true })
  t.like(of("br0"), { noArp: true, hasMaster: false })
  const addresses = of("eth0")?.addresses.map(({ address, prefixLength }) => `${address}/${prefixLength}`)
  t.deepEqual(addresses?.toSorted(), ["192.0.2.7/28", "fe80::ff:fe00:a/64"])
})

live("changes of links and addresses are reported", async (t) => {
  const program = wire.start(portProgram)
  send(program, { kind: "watch" })
  await program.line<Line>(({ kind }) => kind === "watching")
  for (const change of ["addr add 192.0.2.7/24 dev eth0", "link set eth0 down", "link del eth0"]) {
    program.lines.length = 0
    await wire.onHost("ip", ...change.split(" "))
    await program.line<Line>(({ kind }) => kind === "changed")
  }
  t.pass()
})

live("the filter passes only ARP requests", async (t) => {
  await wire.onHost("ip", "addr", "add", "192.0.2.7/24", "dev", "eth0")
  const program = wire.start(portProgram)
  await open(program, "arp")
  await wire.onClient("ping", "-c", "3", "-i", "0.2", "192.0.2.7")
  await wire.clientTries("arping", "-c", "1", "-w", "1", "-I", "eth0", "192.0.2.99")
  await program.line<Line>(({ hex }) => hex?.slice(76, 84) === "c0000263")
  const frames = (program.lines as Line[]).filter(({ kind }) => kind === "frame")
  for (const { hex } of frames) t.is(hex?.slice(24, 44), "08060001080006040001")
})

live("frames for a stacked device are not received", async (t) => {
  // The kernel passes frames on to a macvlan device in the same way as to a VLAN device.
  const mac = "02:00:00:00:00:0c"
  await wire.onHost("ip", "link", "add", "upper", "link", "eth0", "address", mac, "up", "type", "macvlan")
  const program = wire.start(portProgram)
  await open(program, "arp")
  await wire.clientTries("arping", "-c", "1", "-w", "1", "-I", "eth0", "-t", mac, "192.0.2.98")
  await wire.clientTries("arping", "-c", "1", "-w", "1", "-I", "eth0", "192.0.2.99")
  const first = await program.line<Line>(({ kind }) => kind === "frame")
  t.is(first.hex?.slice(76, 84), "c0000263")
})

live("a socket reports a link that goes down, recovers with it, and reports its deletion", async (t) => {
  const program = wire.start(portProgram)
  await open(program, "arp")
  await wire.onHost("ip", "link", "set", "eth0", "down")
  await program.line<Line>(({ code }) => code === "ENETDOWN")
  await wire.onHost("ip", "link", "set", "eth0", "up")
  const receivesRequest = async () => {
    await wire.clientTries("arping", "-c", "1", "-w", "1", "-I", "eth0", "192.0.2.99")
    return (program.lines as Line[]).some(({ kind }) => kind === "frame")
  }
  t.true(await until(receivesRequest))
  wire.unplug()
  await program.line<Line>(({ code }) => code === "ENODEV")
  send(program, { kind: "send", hex: "00".repeat(60) })
  const sent = await program.line<Line>(({ kind }) => kind === "sent")
  t.is(sent.outcome?.error?.code, "ENODEV")
})

live("opening a missing interface fails", async (t) => {
  const program = wire.start(portProgram)
  send(program, { kind: "open", at: { interfaceIndex: 9999, frames: "arp" } })
  const opened = await program.line<Line & { error: { code: string } }>(({ kind }) => kind === "opened")
  t.is(opened.error.code, "ENODEV")
})

live("joining a multicast group delivers its solicitations and sends an MLD report", async (t) => {
  const program = wire.start(portProgram)
  await open(program, "neighbor-solicitation")
  send(program, { kind: "join", hex: "3333ff00abcd" })
  await program.line<Line>(({ kind, outcome }) => kind === "joined" && outcome?.ok === true)
  t.regex(await wire.onHost("ip", "maddr", "show", "dev", "eth0"), /inet6 +ff02::1:ff00:abcd/)
  await wire.clientTries("ndisc6", "-1", "-r", "1", "-w", "300", "2001:db8::abcd", "eth0")
  await program.line<Line>(({ hex }) => hex?.startsWith("3333ff00abcd02000000000b86dd") === true)
  send(program, { kind: "leave", hex: "3333ff00abcd" })
  await program.line<Line>(({ kind }) => kind === "left")
  t.notRegex(await wire.onHost("ip", "maddr", "show", "dev", "eth0"), /ff02::1:ff00:abcd/)
})

live("fifty terminated workers leave no descriptor open", async (t) => {
  // On a busy machine a worker takes some seconds to start.
  t.timeout(300_000)
  const eth0 = (await interfaces(wire.start(portProgram))).find(({ name }) => name === "eth0")
  const program = wire.start(terminations, "50", String(eth0?.index))
  const counted = await program.line<Record<string, number | boolean>>(({ kind }) => Boolean(kind), 300_000)
  // Each worker leaves four sockets open: netlink, ARP, NDP, and UDP for the group membership.
  t.like(counted, { opened: true, leftByOne: 4, leftByLast: 4, reclaimed: 4 })
  t.is(counted["after"], counted["before"])
})

/** EtherType and payload in hex, as far as each filter reads them. */
const payloads = [
  ["arp", "08060001080006040001"],
  ["arp-claim", "08060001080006040002"],
  ["neighbor-solicitation", `86dd6000000000203aff${"00".repeat(32)}87`],
  ["neighbor-advertisement", `86dd6000000000203aff${"00".repeat(32)}88`],
] as const

live("frames tagged for an unknown VLAN are dropped, and priority-tagged frames pass", async (t) => {
  await wire.onHost("sh", "-ec", "ip link add trunk up type veth peer name card; ip link set card up")
  const [sender, receiver] = [wire.start(portProgram), wire.start(portProgram)]
  await open(sender, "arp", "trunk")
  const tags = { "802.1Q": "81000064", "802.1ad": "88a80064", priority: "8100e000", untagged: "" }
  const markerOf = (name: string) => Buffer.from(name).toString("hex")
  for (const [frames, payload] of payloads) {
    await open(receiver, frames, "card")
    for (const [name, tag] of Object.entries(tags))
      send(sender, { kind: "send", hex: `ffffffffffff02000000000b${tag}${payload.padEnd(160, "0")}${markerOf(name)}` })
    const hasArrived = (name: string) => (receiver.lines as Line[]).some(({ hex }) => hex?.endsWith(markerOf(name)))
    await until(() => hasArrived("priority") && hasArrived("untagged"))
    t.deepEqual(Object.keys(tags).filter(hasArrived), ["priority", "untagged"], frames)
    send(receiver, { kind: "close" })
  }
})
