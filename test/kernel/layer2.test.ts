// Three speakers on bonds, VLANs and slow links. Every Service is dual-stack, and every assertion covers both families.
import fs from "node:fs"
import { setTimeout as sleep } from "node:timers/promises"
import test, { type ExecutionContext } from "ava"
import { maxGrowth } from "../../actors/announcer/hold-down.ts"
import { defaultDetectionMs } from "../../cluster/liveness/settings.ts"
import { addDualStackService, waitForConvergence } from "../../lab/actions.ts"
import { getTestLabNode, type TestLab, startTestLab } from "../../lab/lab.ts"
import { type Host, createLabLayout as layoutOf } from "../../lab/layout.ts"
import { setSysctls } from "../../lab/network.ts"
import { buildLayer2Pool } from "../../lab/objects.ts"
import { pollUntil } from "../../lab/wait.ts"
import { measureOutageMs, servingNodes } from "./client.ts"
import { addVlan, bondNodes, cards, raiseVlan, setCables, shell, vlanPool } from "./wiring.ts"

const layout = layoutOf("kernel", 3)
/** What docs/reference/layer2.md promises. Gossip alone needs more than five seconds. */
const maxFailoverMs = defaultDetectionMs + 250
/** A node that was replaced for silence stays the last resort for this long. */
const holdDownMs = 20 * defaultDetectionMs
/** A node repeats its gratuitous announcements for five seconds. These repeats would hide a missing announcement. */
const announcementsMs = 6_000

interface Service {
  readonly ips: readonly string[]
  /** The elected node while all nodes are healthy. */
  readonly leader: Host
}
let lab: TestLab
let web: Service

test.before(async () => {
  lab = await startTestLab(layout, { report: () => {} })
  // Linux's defaults. The lab's client would repair a stale neighbor entry within two seconds.
  for (const family of ["ipv4", "ipv6"])
    await setSysctls(layout.client, {
      [`net.${family}.neigh.eth0.base_reachable_time_ms`]: 30_000,
      [`net.${family}.neigh.eth0.delay_first_probe_time`]: 5,
      [`net.${family}.neigh.eth0.retrans_time_ms`]: 1_000,
    })
  await waitForConvergence(lab)
  web = await addService("web", ["192.0.2.200/32", "2001:db8:1::200/128"], "eth0")
})
test.after.always(() => lab?.stop())
test.afterEach.always((t) => {
  if (t.passed) return
  for (const { name } of layout.nodes)
    t.log(name, fs.readFileSync(`${layout.directory}/${name}.log`, "utf8").split("\n").slice(-20).join("\n"))
})

async function addService(name: string, pool: readonly string[], device: string): Promise<Service> {
  const spec = { ipAddressPools: [name], interfaces: [device] }
  for (const object of buildLayer2Pool(name, pool))
    await lab.kube.apply(object.kind === "L2Advertisement" ? { ...object, spec } : object)
  const { ipv4, ipv6 } = await addDualStackService(lab, name, name)
  await sleep(announcementsMs)
  const leader = await pollUntil(`waiting for an answer from ${ipv4}`, 30_000, async () =>
    (await servingNodes(layout, [ipv4])).find((node) => node !== "none"),
  )
  return { ips: [ipv4, ipv6], leader: getTestLabNode(layout, leader) }
}

/** Waits until the client's cache points to the leader, without flushing it. */
function awaitLeader({ ips, leader }: Service, timeoutMs: number): Promise<boolean> {
  const isServed = async () => (await servingNodes(layout, ips)).every((node) => node === leader.name)
  return pollUntil(`waiting for ${leader.name} to serve ${ips.join(" and ")}`, timeoutMs, isServed, 500)
}

async function awaitSteadyState(service: Service): Promise<void> {
  await waitForConvergence(lab)
  // The tests cut the same leader off again and again, and each time may double its hold-down.
  await awaitLeader(service, (maxGrowth + 1) * holdDownMs)
  await sleep(announcementsMs)
}

async function useBonds(options: string): Promise<void> {
  await bondNodes(layout, `miimon 100 ${options}`)
  // A new LACP bond passes frames at first, and then none until its aggregator selection ends after 8 s.
  if (options.includes("802.3ad")) await sleep(12_000)
  // The new cards have new MAC addresses.
  for (const host of [...layout.nodes, layout.client]) await shell(host, "ip neigh flush all")
  await awaitSteadyState(web)
}

async function assertShortOutage(
  t: ExecutionContext,
  { ips }: Service,
  label: string,
  disturb: () => Promise<unknown>,
  maxOutageMs = maxFailoverMs,
) {
  const outageMs = await measureOutageMs(layout, ips, disturb)
  t.log(`${label}: ${outageMs} ms`)
  t.true(outageMs <= maxOutageMs, `${label}: the outage took ${outageMs} ms`)
}

async function conflictEvents(): Promise<unknown[]> {
  const events = await lab.kube.list("/api/v1/events")
  return events
    .filter((event) => event["reason"] === "addressConflict")
    .map((event) => [event["message"], event["count"]])
}

test.serial("kube-ipvs0: only the leader answers for an address that every node has on a dummy device", async (t) => {
  for (const node of layout.nodes) {
    await shell(
      node,
      `ip link add kube-ipvs0 type dummy; for ip in ${web.ips.join(" ")}; do ip addr add $ip dev kube-ipvs0; done`,
    )
    // kube-proxy's strictARP. The lab has set arp_ignore.
    await setSysctls(node, { "net.ipv4.conf.all.arp_announce": 2 })
    t.teardown(() => shell(node, "ip link del kube-ipvs0").then(() => {}))
  }
  const mac = await shell(web.leader, "cat /sys/class/net/eth0/address")
  for (const query of [`arping -c 2 -I eth0 ${web.ips[0]}`, `ndisc6 -m -r 1 ${web.ips[1]} eth0`]) {
    const replies = (await shell(layout.client, query)).toLowerCase()
    t.deepEqual(new Set(replies.match(/(\w\w:){5}\w\w/g)), new Set([mac]), replies)
  }
})

test.serial("a host in a VLAN that the nodes do not have gets no reply and raises no address conflict", async (t) => {
  const [ipv4, ipv6] = web.ips
  /** From a new interface of the router, resolves both addresses and then claims them. Returns what the leader did. */
  async function resolveAndClaim(type: string) {
    const [mac, inRouter] = ["02:00:00:00:03:00", (script: string) => shell(layout.router, script)]
    await inRouter(`ip link add link eth0 name other address ${mac} up type ${type}`)
    // The capture is on the parent, because a wrong reply would have no tag.
    const capture = await inRouter(`log=$(mktemp); tcpdump --immediate-mode -lni eth0 ether dst ${mac} 2>$log &
      until grep -q listening $log; do sleep 0.1; done
      arping -c 1 -S 192.0.2.2 -I other ${ipv4} >&2 || true; ndisc6 -r 1 ${ipv6} other >&2 || true; kill $!; wait`)
    await inRouter(`arping -c 1 -U -S ${ipv4} -I other ${ipv4} || true
      sysctl -qw net.ipv6.conf.other.ndisc_notify=1; ip address add ${ipv6}/128 dev other; sleep 3; ip link del other`)
    const conflicts = JSON.stringify(await conflictEvents())
    return {
      replies: web.ips.filter((ip) => capture.includes(`Reply ${ip} `) || capture.includes(`tgt is ${ip},`)),
      conflicts: web.ips.filter((ip) => conflicts.includes(ip)),
    }
  }
  t.deepEqual(await resolveAndClaim("vlan id 300"), { replies: [], conflicts: [] })
  t.deepEqual(
    await resolveAndClaim("macvlan"),
    { replies: web.ips, conflicts: web.ips },
    "the same frames without a tag",
  )
})

test.serial("bond with mode balance-alb: the second card raises no address conflict", async (t) => {
  const before = await conflictEvents()
  await useBonds("mode balance-alb")
  // The bond gives each client the MAC address of one of its cards.
  for (let round = 0; round < 5; round++)
    for (const host of [layout.client, layout.router])
      await shell(host, `ip neigh flush all; for ip in ${web.ips.join(" ")}; do ping -c 2 -i 0.3 $ip; done`)
  await assertShortOutage(t, web, "both cables", () => setCables(layout, web.leader, cards, "down"))
  await sleep(announcementsMs)
  t.deepEqual(await conflictEvents(), before)
})

test.serial("VLAN on a bond, without node addresses: fails over when the leader loses only the VLAN", async (t) => {
  await useBonds("mode active-backup")
  await addVlan(layout)
  const service = await addService("tagged", vlanPool, "eth0.100")
  const { leader } = service
  await awaitSteadyState(service)
  await assertShortOutage(t, service, "interface down", () => shell(leader, "ip link set eth0.100 down"))
  await raiseVlan(leader)
  await awaitSteadyState(service)

  await shell(layout.switch, "nft 'table bridge trunk { chain prune { type filter hook forward priority 0; }; }'")
  const rules = ["iifname", "oifname"].map(
    (side) => `add rule bridge trunk prune ${side} "${leader.name}-*" vlan id 100 drop`,
  )
  await assertShortOutage(t, service, "removed from the trunk", () => shell(layout.switch, `nft '${rules.join(";")}'`))
  await awaitLeader(web, 0)
  await shell(layout.switch, "nft delete table bridge trunk")
  await awaitLeader(service, holdDownMs + 15_000)
})

for (const options of [
  "mode active-backup",
  "mode active-backup fail_over_mac active",
  "mode active-backup downdelay 500",
  "mode 802.3ad lacp_rate fast",
]) {
  test.serial(
    `bond with ${options}: the leader keeps its clients with one cable, and fails over with none`,
    async (t) => {
      await useBonds(options)
      const { leader } = web
      const active = (await shell(leader, "cat /sys/class/net/eth0/bonding/active_slave")) || cards[0]
      await assertShortOutage(t, web, "one cable", () => setCables(layout, leader, [active], "down"), 1_000)
      await awaitLeader(web, 3_000)
      await sleep(announcementsMs)
      await assertShortOutage(t, web, "both cables", () => setCables(layout, leader, cards, "down"))
    },
  )
}

test.serial("150 ± 50 ms of delay and 2 % loss move no address in 40 seconds", async (t) => {
  await useBonds("mode active-backup")
  // A suspicion from before the rewiring can still remove a node from gossip. By now it has, so wait for the node's return.
  await awaitSteadyState(web)
  const mac = await shell(web.leader, "cat /sys/class/net/eth0/address")
  const claims = `(arp and arp[14:4] = 0xc00002c8) or (icmp6 and ip6[40] = 136 and ip6[60:4] = 0x200)`
  for (const node of layout.nodes) {
    await shell(node, "tc qdisc add dev eth0 root netem delay 150ms 50ms loss 2%")
    t.teardown(() => shell(node, "tc qdisc del dev eth0 root").then(() => {}))
  }
  const capture = `timeout 40 tcpdump -lnei eth0 'not ether src ${mac} and (${claims})' || [ $? = 124 ]`
  t.is(await shell(layout.client, capture), "")
})
