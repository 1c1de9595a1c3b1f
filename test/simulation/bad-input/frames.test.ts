// Sends malformed frames to whole speakers. No actor may crash, no wrong reply may be sent, no address may move, and the
// errors must be counted.
import test from "ava"
import { buildArpRequestFrame } from "../../../protocols/arp/claim.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { ip } from "../../support/announcer/objects.ts"
import { quickCluster as cluster, web } from "../../support/liveness/cluster.ts"
import { targets } from "./decoders.ts"
import { Mutator } from "./mutator.ts"

function sender(environment: Environment, onFrame: (bytes: Uint8Array) => void = () => undefined) {
  const links = environment.packets.interfaces()
  const link = links.ok ? links.value[0] : undefined
  if (link === undefined) throw new Error("no interface")
  const opened = environment.packets.open(
    { interfaceIndex: link.index, frames: "arp-claim" },
    { frame: onFrame, error: () => undefined },
  )
  if (!opened.ok) throw new Error(opened.error.message)
  return { mac: link.mac, send: (frame: Uint8Array) => void opened.value.send(frame) }
}

test("speakers survive thousands of malformed frames", async (t) => {
  const vip6 = ip("2001:db8::10")
  const it = cluster(1, { ipv6: true, addresses: [web, vip6] })
  await it.settled()
  await it.answeredBy("charlie", 1000)
  const mallory = sender(it.sim.environment("mallory", { addresses: ["10.0.0.99", "fe80::99"] }))
  const mutator = new Mutator(2)
  const good = targets.slice(0, 4).flatMap((target) => target.good)
  for (let i = 0; i < 5000; i++) {
    mallory.send(mutator.next(good, 160))
    if (i % 10 === 0) await it.sim.runFor(5)
  }
  await it.sim.runFor(12_000)
  t.deepEqual(await it.client.resolve(web, it.sim), ["charlie"])
  t.deepEqual(
    it.lines.filter(({ fields }) => fields["message"] === "actor crashed"),
    [],
  )
  t.deepEqual(it.logged("takeOver"), [])
  const dropped: Record<string, number> = {}
  for (const host of it.hosts) Object.assign(dropped, (await it.metrics(host))?.layer2.dropped)
  t.true((dropped["malformed"] ?? 0) > 0, JSON.stringify(dropped))
})

test("a reflected own frame and a frame with a spoofed source get no reply", async (t) => {
  const it = cluster(1)
  await it.settled()
  await it.answeredBy("charlie", 1000)
  // No reminder is due between 32 s and 64 s after the first announcement.
  await it.sim.runFor(35_000)
  let answers = 0
  const mallory = sender(it.sim.environment("mallory", { addresses: ["10.0.0.99"] }), () => answers++)
  // The client was plugged in first, then alpha, bravo, charlie.
  const ours = Uint8Array.of(2, 0, 0, 0, 0, 4)
  for (let i = 0; i < 20; i++) {
    mallory.send(buildArpRequestFrame({ mac: ours, senderIp: web, target: web, to: undefined }))
    mallory.send(buildArpRequestFrame({ mac: new Uint8Array(6).fill(0xff), senderIp: web, target: web, to: undefined }))
    await it.sim.runFor(50)
  }
  await it.sim.runFor(3000)
  t.is(answers, 0)
  const { dropped } = (await it.metrics("charlie"))?.layer2 ?? {}
  t.deepEqual([dropped?.["own-frame"], dropped?.["group-sender"]], [20, 20])
})

test("an interface without an IPv4 address answers ARP and monitors leaders", async (t) => {
  const it = cluster(1, { environmentOf: (_, environment) => withoutIpv4(environment) })
  await it.settled()
  await it.answeredBy("charlie", 1000)
  it.sim.network.killProcess("charlie")
  await it.answeredBy("bravo", 1500)
  t.deepEqual(
    it.lines.filter(({ fields }) => fields["message"] === "actor crashed"),
    [],
  )
})

/** Gossip has its own network, and the announcing interface has only a link-local address. */
function withoutIpv4(environment: Environment): Environment {
  const { packets } = environment
  const interfaces: typeof packets.interfaces = () => {
    const links = packets.interfaces()
    if (!links.ok) return links
    const addresses = [{ address: "fe80::5", prefixLength: 64, tentative: false }]
    return { ok: true, value: links.value.map((link) => ({ ...link, addresses })) }
  }
  return { ...environment, packets: { ...packets, interfaces } }
}
