// Each node has Wi-Fi in its cable's network, a guest's macvtap and the macvlan of a VRRP backup. No interfaces are named.
import { spawn } from "node:child_process"
import { createInterface } from "node:readline"
import type { ExecutionContext } from "ava"
import * as actions from "../../../lab/actions.ts"
import { getTestLabNode, startTestLab, type TestLab } from "../../../lab/lab.ts"
import { createLabLayout, type Host } from "../../../lab/layout.ts"
import { setNeighborTimers, setSysctls } from "../../../lab/network.ts"
import { buildLayer2Pool } from "../../../lab/objects.ts"
import { runIpBatch } from "../../../lab/run.ts"
import { macvtapDevices } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { eventually, until } from "../../support/until.ts"

const test = requires(macvtapDevices, "curl", "tcpdump").serial

const getNumber = ({ name }: Host) => name.slice(-1)
const getWifiMac = (node: Host) => `02:00:00:00:aa:0${getNumber(node)}`
const getGuestMac = (node: Host) => `52:54:00:00:00:0${getNumber(node)}`
const vrrpMac = "00:00:5e:00:01:33"

/** More heartbeats than an interface sends before its first burst is due. */
const manyHeartbeats = 100

test("clients stay on cards that can serve them, while links come up, a speaker restarts and a node dies", async (t) => {
  t.timeout(240_000)
  const lab = await startTestLab(
    createLabLayout(`others${process.pid}`, 3),
    { report: () => undefined },
    // On a busy machine, a pause of a speaker must not become a move, which every card may announce.
    { speakerFlags: ["--detection-time=3s"] },
  )
  t.teardown(() => lab.stop())
  const { client, nodes } = lab.layout
  const frames = await capture(t, lab)
  const awaitHeartbeats = (mac: string) => {
    const count = frames.countHeartbeats(mac) + manyHeartbeats
    return until(() => frames.countHeartbeats(mac) >= count, `heartbeats from ${mac}`)
  }

  for (const object of buildLayer2Pool("web", ["192.0.2.200/32", "2001:db8:1::200/128"])) await lab.kube.apply(object)
  await actions.waitForConvergence(lab)
  const ips = Object.values(await actions.addDualStackService(lab, "web", "web"))
  const leader = getTestLabNode(lab.layout, await actions.waitForArpReply(lab, "192.0.2.200"))
  const [cableMac = ""] = [...lab.macs].find(([, name]) => name === leader.name) ?? []
  for (const ip of ips) await actions.waitForHttpResponse(lab, ip)

  // From here on, the client never asks again, so only announcements change its cache.
  await setNeighborTimers(client, "linux")
  for (const family of ["ipv4", "ipv6"])
    await setSysctls(client, { [`net.${family}.neigh.eth0.delay_first_probe_time`]: 1200 })
  const listServers = () =>
    Promise.all(ips.map(async (ip) => /^node-\d/.exec((await lab.network.client.request(ip, 10)).text)?.[0]))
  const both = (node: Host) => ips.map(() => node.name)

  // The links come up, and the leader's Wi-Fi drops.
  for (const node of nodes) await addInterfaces(lab, node)
  await awaitHeartbeats(getWifiMac(leader))
  t.deepEqual(frames.announcers, new Set([cableMac]))
  await setWifi(lab, leader, "down")
  t.deepEqual(await listServers(), both(leader))
  await setWifi(lab, leader, "up")
  await awaitHeartbeats(getWifiMac(leader))

  // The leader's speaker is replaced, and the new one is slow to start.
  process.kill(lab.processes.pid(leader.name) ?? Number.NaN, "SIGTERM")
  await until(() => lab.processes.restarts(leader.name) > 0 && lab.processes.isRunning(leader.name))
  await lab.processes.kill(leader.name)
  const others = nodes.filter((node) => node !== leader)
  await Promise.all(others.map((node) => awaitHeartbeats(getWifiMac(node))))
  t.deepEqual(frames.announcers, new Set([cableMac]))
  t.deepEqual(await listServers(), both(leader))
  lab.startSpeaker(leader.name)
  await actions.waitForConvergence(lab)
  await awaitHeartbeats(cableMac)
  t.deepEqual(await listServers(), both(leader))

  // The leader dies. That is a move, which the successor announces on its Wi-Fi too.
  frames.announcers.clear()
  await setWifi(lab, leader, "down")
  await actions.powerOff(lab, leader.name)
  const successor = await until(() => others.find((node) => frames.announcers.has(getWifiMac(node))))
  await eventually(t, async (t) => t.deepEqual(await listServers(), both(successor)))

  t.deepEqual([vrrpMac, ...nodes.map(getGuestMac)].filter(frames.hasSent), [])
})

async function addInterfaces({ layout }: TestLab, node: Host): Promise<void> {
  await runIpBatch(layout.switch.namespace, [
    `link add air-${getNumber(node)} up master lan type veth peer name wlan0 netns ${node.namespace}`,
  ])
  await runIpBatch(node.namespace, [
    `addr add 192.0.2.3${getNumber(node)}/24 dev wlan0 metric 600`,
    `link set wlan0 address ${getWifiMac(node)} up`,
    `link add link eth0 name macvtap0 address ${getGuestMac(node)} up type macvtap mode bridge`,
    `link add link eth0 name vrrp.51 address ${vrrpMac} type macvlan mode private`,
    // As keepalived does. The nodes would otherwise contend for one link-local address.
    "link set vrrp.51 addrgenmode none",
    "link set vrrp.51 up",
  ])
}

const setWifi = ({ layout }: TestLab, node: Host, state: "up" | "down") =>
  runIpBatch(layout.switch.namespace, [`link set air-${getNumber(node)} ${state}`])

/** Records the source MACs of the heartbeats, and of the ARP and NDP packets that claim the Service's addresses. */
async function capture(t: ExecutionContext, { layout }: TestLab) {
  const claims = "(arp and arp[14:4] = 0xc00002c8) or (icmp6 and ip6[40] = 136 and ip6[60:4] = 0x200)"
  const tcpdump = ["tcpdump", "--immediate-mode", "-tlneq", "-s128", "-i", "lan", `ether proto 0x88b5 or ${claims}`]
  const child = spawn("ip", ["netns", "exec", layout.switch.namespace, ...tcpdump])
  t.teardown(() => void child.kill())

  const senders = new Set<string>()
  const announcers = new Set<string>()
  const heartbeats = new Map<string, number>()
  const countHeartbeats = (mac: string) => heartbeats.get(mac) ?? 0
  createInterface({ input: child.stdout }).on("line", (line) => {
    const [, from, to = ""] = /^(\S{17}) > (\S{17}),/.exec(line) ?? []
    if (from === undefined) return
    senders.add(from)
    if (line.includes("0x88b5")) heartbeats.set(from, countHeartbeats(from) + 1)
    else if (/^(ff:ff|33:33)/.test(to)) announcers.add(from)
  })

  let log = ""
  child.stderr.on("data", (text) => {
    log += text
  })
  await until(
    () => log.includes("listening on"),
    () => log,
  )
  return { announcers, countHeartbeats, hasSent: (mac: string) => senders.has(mac) }
}
