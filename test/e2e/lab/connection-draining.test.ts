// The tests share one lab and run in order. A lab node ends connections itself, and resets those that it does not know.
import { spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import ava, { type ExecutionContext } from "ava"
import type { TrafficReport } from "../../../command/admin/chaos/traffic.ts"
import { fetchSpeakerStatus, killActor, requestDrain } from "../../../command/admin/connect/debug-client.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import type { FamilyStatus } from "../../../decisions/draining/status.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import * as actions from "../../../command/lab/actions.ts"
import { getTestLabNode, startTestLab, type TestLab } from "../../../command/lab/lab.ts"
import { createLabLayout, type Host } from "../../../command/lab/layout.ts"
import { trafficInNamespace } from "../../../command/lab/traffic.ts"
import { pollUntil } from "../../../command/lab/wait.ts"
import { labTest, troupe } from "../../support/lab/support.ts"

const layout = createLabLayout(`draining${process.pid}`, 3)
const names = layout.nodes.map(({ name }) => name)
let lab: TestLab
let web: actions.DualStackAddresses
let shop: actions.DualStackAddresses
let leader: string

function test(title: string, body: (t: ExecutionContext) => Promise<void>): void {
  labTest(
    "nft",
    "conntrack",
    "bird",
    "birdc",
  )(title, async (t) => {
    t.timeout(240_000)
    if (lab === undefined) await start()
    await waitForCalm()
    await body(t)
  })
}

ava.after.always(() => lab?.stop())

async function start(): Promise<void> {
  lab = await startTestLab(layout, { report: () => undefined }, { speakerFlags: ["--connection-draining"] })
  // The client reuses ports. A socket in TIME-WAIT would acknowledge the packets of a moved connection instead of resetting it.
  for (const node of names) await onNode(node, "sysctl --write net.ipv4.tcp_max_tw_buckets=0")
  await actions.applyConfiguration(lab)
  await actions.waitForConvergence(lab)
  web = await actions.addDualStackService(lab, "web")
  shop = await actions.addDualStackService(lab, "shop", "routed")
  leader = await actions.waitForArpReply(lab, web.ipv4)
}

const getSocket = (node: string) => getDebugSocketPath(layout, node)
const onNode = (node: string, script: string) => runShellOnHost(getTestLabNode(layout, node), script)
const run = (...args: readonly string[]) => troupe([...args, `--lab=${layout.name}`]).ended
const getLeaderMac = () => [...lab.macs].find(([, node]) => node === leader)?.[0] ?? ""
const listOthers = () => names.filter((name) => name !== leader)

const waitForFamilies = (node: string, isMet: (family: FamilyStatus) => boolean) =>
  pollUntil(`waiting for connection draining on ${node}`, 60_000, async () => {
    const { families = [] } = (await fetchSpeakerStatus(getSocket(node)).catch(() => undefined))?.draining ?? {}
    return families.length === 2 && families.every(isMet)
  })

async function waitForRoutes(nodes: readonly string[]): Promise<void> {
  for (const prefix of [`${shop.ipv4}/32`, `${shop.ipv6}/128`]) await actions.waitForEcmpRoute(lab, prefix, nodes)
}

async function waitForCalm(): Promise<void> {
  for (const node of names) await waitForFamilies(node, ({ reachable }) => reachable === 2)
  await waitForRoutes(names)
  for (const ip of [web.ipv4, web.ipv6])
    await pollUntil("waiting for the leader", 60_000, async () => (await actions.waitForArpReply(lab, ip)) === leader)
}

async function drainLeader(t: ExecutionContext): Promise<void> {
  t.teardown(() => requestDrain(getSocket(leader), "undo", false))
  await requestDrain(getSocket(leader), "drain", false)
  await waitForMove()
}

async function waitForMove(): Promise<void> {
  for (const ip of [web.ipv4, web.ipv6]) await actions.waitForArpReply(lab, ip, { not: leader })
  await waitForRoutes(listOthers())
}

/** Holds 12 busy connections to each address during `work`, and until each has sent once more. */
async function holding(ips: readonly string[], work: () => Promise<unknown>): Promise<readonly TrafficReport[]> {
  const traffic = await trafficInNamespace(layout.client.namespace)(ips.map((ip) => ({ ip, port: 80 })))
  const failure = await work().then(
    () => setTimeout(1_000),
    (error: Error) => error,
  )
  const reports = await traffic.stop()
  if (failure !== undefined) throw failure
  return reports
}

/** Lists how the open connections to each address have ended. */
const listEnds = (reports: readonly TrafficReport[]) =>
  reports.map(({ failures }) => [...new Set(failures.flatMap(({ isOpen, error }) => (isOpen ? error : [])))].join())

const listAll = () => [web.ipv4, web.ipv6, shop.ipv4, shop.ipv6]
const countBroken = (reports: readonly TrafficReport[]) => reports.map(({ broken }) => broken)

/** Adds rules to a host until the returned function is called, or the test ends. */
async function addRules(t: ExecutionContext, host: Host, family: string, hook: string, rules: string) {
  await runShellOnHost(
    host,
    `nft 'table ${family} test { chain c { type filter hook ${hook} priority 0; ${rules}; }; }'`,
  )
  const remove = () => runShellOnHost(host, `nft 'add table ${family} test; delete table ${family} test'`)
  t.teardown(remove)
  return remove
}

async function restartSpeaker(node: string, signal: NodeJS.Signals): Promise<void> {
  const restarts = lab.processes.restarts(node)
  process.kill(lab.processes.pid(node) ?? Number.NaN, signal)
  await pollUntil("waiting for a new speaker", 60_000, async () => lab.processes.restarts(node) > restarts)
}

test("a drain breaks no connection, nor do a crash and an upgrade that follow, and --wait waits for their end", async (t) => {
  const reports = await holding(listAll(), async () => {
    await drainLeader(t)
    const waited = await run("drain", leader, "--wait", "--timeout=1s")
    t.is(waited.code, 2, waited.out)
    t.true(Number(/(\d+) connections would break if this node went down/.exec(waited.out)?.[1]) >= 24, waited.out)
    const successor = await actions.waitForArpReply(lab, web.ipv4)
    await killActor(getSocket(successor), "/speaker/draining")
    await restartSpeaker(successor, "SIGTERM")
    await waitForFamilies(successor, ({ reachable, passedPackets = 0 }) => reachable === 2 && passedPackets > 0)
    const metrics = await onNode(
      successor,
      `curl --silent --unix-socket ${getSocket(successor)} http://speaker/metrics`,
    )
    t.regex(metrics, /^troupe_connection_draining_packets_total\{family="ipv6"\} [1-9]/m)
    t.regex(metrics, /^troupe_connection_draining_active\{family="ipv4"\} 1$/m)
  })
  t.deepEqual(countBroken(reports), [0, 0, 0, 0])
  const { code, out } = await run("drain", leader, "--wait")
  t.is(code, 0, out)
  t.regex(out, /no connection depends on this node/)
  t.regex((await run("status")).out, /DRAINING\n(node-\d .* active\n){3}/)
})

test("a dead node's connections are reset, and its return breaks none", async (t) => {
  const lost = await holding([web.ipv4, web.ipv6], async () => {
    await actions.powerOff(lab, leader)
    for (const node of listOthers()) await waitForFamilies(node, ({ reachable }) => reachable === 1)
  })
  t.deepEqual(listEnds(lost), ["ECONNRESET", "ECONNRESET"])
  await onNode(leader, "nft flush ruleset; conntrack --flush")
  // Graceful restart would keep the dead node's routes for minutes.
  await runShellOnHost(layout.router, `birdc -s ${layout.directory}/bird.ctl restart all`)
  await waitForMove()
  const reports = await holding(listAll(), async () => {
    await actions.powerOn(lab, leader)
    await waitForCalm()
  })
  t.deepEqual(countBroken(reports), [0, 0, 0, 0])
})

test("behind a switch that checks IPv4 sources, status warns, and IPv4 connections are reset instead of hanging", async (t) => {
  await addRules(
    t,
    layout.switch,
    "bridge",
    "forward",
    `iifname "node-*" ip saddr != { 192.0.2.11-192.0.2.13, 192.0.2.128/25, 198.51.100.0/24 } drop`,
  )
  for (const node of names)
    await waitForFamilies(node, ({ family, reachable }) => reachable === (family === "ipv4" ? 0 : 2))
  await pollUntil("waiting for the warning", 30_000, async () =>
    /node-1, node-2 and node-3: connection draining for IPv4 is inactive because no node returns/.test(
      (await run("status")).out,
    ),
  )
  t.deepEqual(listEnds(await holding([web.ipv4, web.ipv6], () => drainLeader(t))), ["ECONNRESET", ""])
})

test("if the old node's firewall drops untracked output except to other nodes, its connections are reset instead of hanging", async (t) => {
  const rules =
    "ip daddr 192.0.2.0/25 accept; ip6 daddr 2001:db8:1::/120 accept; meta l4proto ipv6-icmp accept; ct state untracked drop"
  await addRules(t, getTestLabNode(layout, leader), "inet", "output", rules)
  for (const node of listOthers()) await waitForFamilies(node, ({ silent }) => silent.includes(leader))
  t.deepEqual(listEnds(await holding([web.ipv4, web.ipv6], () => drainLeader(t))), ["ECONNRESET", "ECONNRESET"])
})

test("a speaker without NET_ADMIN warns once, and its missing table costs no other node a connection", async (t) => {
  await drainLeader(t)
  const standby = await actions.waitForArpReply(lab, web.ipv4)
  await requestDrain(getSocket(leader), "undo", false)
  const plain = listOthers().find((name) => name !== standby) ?? ""
  const words = fs
    .readFileSync(`/proc/${lab.processes.pid(plain)}/cmdline`, "utf8")
    .split("\0")
    .filter(Boolean)
  // After SIGINT no speaker follows, as far as this one knows.
  process.kill(lab.processes.pid(plain) ?? Number.NaN, "SIGINT")
  await pollUntil("waiting for the table to go", 30_000, async () => (await onNode(plain, "nft list ruleset")) === "")
  await pollUntil("waiting for the speaker", 30_000, () => lab.processes.kill(plain))
  const { namespace } = getTestLabNode(layout, plain)
  lab.processes.start({ name: plain, namespace, command: "setpriv", args: ["--bounding-set=-net_admin", ...words] })
  t.teardown(() => lab.processes.kill(plain).then(() => lab.startSpeaker(plain)))
  for (const node of [leader, standby]) await waitForFamilies(node, ({ silent }) => silent.includes(plain))
  await waitForFamilies(plain, ({ problem }) => problem !== undefined)
  for (const ip of [web.ipv4, web.ipv6]) await actions.waitForNodeReply(lab, ip, leader)
  const { out } = await run("status")
  t.regex(out, new RegExp(`connection draining leaves out ${plain}, which returns no probes`))
  t.deepEqual(countBroken(await holding([web.ipv4, web.ipv6], () => drainLeader(t))), [0, 0])
  t.regex(
    out,
    new RegExp(`${plain}: connection draining is inactive because the speaker lacks the capability NET_ADMIN`),
  )
  t.is(fs.readFileSync(`${layout.directory}/${plain}.log`, "utf8").match(/"warn".*NET_ADMIN/g)?.length, 1)
})

/** Sends the leader one ACK of no connection, and returns how many frames with it cross the switch before its reset. */
async function countStrayFrames(t: ExecutionContext, ip: string): Promise<number> {
  const remove = await addRules(t, layout.switch, "bridge", "forward", "tcp dport 81 counter; tcp sport 81 counter")
  const source = ip.includes(":") ? layout.client.address6 : layout.client.address
  const script = fileURLToPath(new URL("../../support/lab/stray-segment.ts", import.meta.url))
  await runShellOnHost(layout.client, `${process.execPath} ${script} ${source} ${ip} ${getLeaderMac()}`)
  const frames = await pollUntil("waiting for the reset", 10_000, async () => {
    const counters = await runShellOnHost(layout.switch, "nft list table bridge test")
    return /packets (\d+)[^]*packets 1 /.exec(counters)?.[1]
  })
  await remove()
  return Number(frames)
}

test("a stray packet visits each node once, does not loop on wrong maps, and is left alone once the lease is over", async (t) => {
  const [other] = layout.nodes.filter(({ name }) => name !== leader)
  for (const ip of [web.ipv4, web.ipv6]) t.is(await countStrayFrames(t, ip), 1 + 2 * 2)
  // A hop also calls the packet invalid if it has an old entry for the same ports.
  const setLoose = (value: number) => onNode(other?.name ?? "", `sysctl net.netfilter.nf_conntrack_tcp_loose=${value}`)
  await setLoose(0)
  t.is(await countStrayFrames(t, web.ipv4), 1 + 2 * 2)
  await setLoose(1)
  // Without their speakers, the tables stay as this test leaves them.
  for (const node of names) await lab.processes.kill(node)
  t.teardown(() => names.forEach((node) => lab.startSpeaker(node)))
  const fill = (to: string | undefined) =>
    `for n in 1 2 3 4 5 6 7; do nft "flush map ip troupe hop$n; add element ip troupe hop$n { ${web.ipv4} : ${to} }"; done`
  await onNode(leader, fill(other?.address))
  await onNode(other?.name ?? "", fill(getTestLabNode(layout, leader).address))
  t.is(await countStrayFrames(t, web.ipv4), 1 + 2 * 7)
  t.regex(await onNode(leader, "nft list set ip troupe lease"), /timeout 1m30s\s+elements = \{ "eth0" expires /)
  await onNode(leader, "nft flush set ip troupe lease")
  t.is(await countStrayFrames(t, web.ipv4), 1)
})

test("the table returns after a reload of the host's firewall", async (t) => {
  for (const node of names) await onNode(node, "nft flush ruleset")
  const hasHops = async (node: string) => /map hop2 \{[^}]*elements/.test(await onNode(node, "nft list ruleset"))
  for (const node of names) await pollUntil("waiting for the table", 30_000, () => hasHops(node))
  await waitForCalm()
  t.deepEqual(countBroken(await holding([web.ipv4, web.ipv6], () => drainLeader(t))), [0, 0])
})

test("the table of a second installation swallows no probe", async (t) => {
  const module = new URL("../../../io/pass-table.ts", import.meta.url)
  const table = "{ interfaceIndex: 2, peers: new Map(), hops: new Map() }"
  const script = `require("${fileURLToPath(module)}").createPassTableApi("other", "ipv4").write(${table})`
  await onNode(leader, `${process.execPath} -e '${script}'; nft flush set ip troupe answered`)
  const isAnswered = async () => (await onNode(leader, "nft list set ip troupe answered")).includes("elements")
  await pollUntil("waiting for a probe to return", 10_000, isAnswered)
  t.is(await onNode(leader, "nft delete table ip other"), "")
})

const echoServer = `net.createServer((s) => s.on("error", () => {}).pipe(s)).listen(82, "::", () => console.log())`
/** Prints a line once it is connected. After a line of input, it waits for the echo of 20 kB, and prints whether that came. */
const echoClient = `const socket = net.connect(82, process.argv[1], () => console.log())
process.stdin.once("data", () => socket.setTimeout(10_000, () => console.log("silent")).write(Buffer.alloc(20_000)))
socket.on("error", ({ code }) => console.log(code)).on("data", () => socket.bytesRead === 20_000 && console.log("whole"))`

test("path MTU discovery works for a connection that has stayed behind", async (t) => {
  async function startNode(host: Host, ...args: readonly string[]) {
    const child = spawn("ip", ["netns", "exec", host.namespace, process.execPath, "-e", ...args])
    t.teardown(() => child.kill())
    await once(child.stdout, "data")
    return child
  }
  const { wan, wan6 } = layout.subnets
  const viaRouter = (verb: string) =>
    runShellOnHost(
      layout.client,
      `ip route ${verb} ${web.ipv4} via ${wan.router}; ip route ${verb} ${web.ipv6} via ${wan6.router}`,
    )
  await viaRouter("add")
  t.teardown(() => viaRouter("delete"))
  await startNode(getTestLabNode(layout, leader), echoServer)
  const clients = await Promise.all([web.ipv4, web.ipv6].map((ip) => startNode(layout.client, echoClient, ip)))
  await requestDrain(getSocket(leader), "drain", false)
  t.teardown(() => requestDrain(getSocket(leader), "undo", false))
  await pollUntil("waiting for the router to follow", 30_000, async () => {
    const entries = await runShellOnHost(layout.router, `ip neighbor show ${web.ipv4}; ip neighbor show ${web.ipv6}`)
    return !entries.includes(getLeaderMac())
  })
  await runShellOnHost(
    layout.router,
    `for ip in ${wan.client} ${wan6.client}; do ip route add $ip dev wan mtu lock 1300; done`,
  )
  for (const client of clients) {
    client.stdin.write("\n")
    t.is(String(await once(client.stdout, "data")).trim(), "whole")
  }
})

// The leader is held down afterwards, so this test comes last.
test("a pause that moves the addresses breaks no connection", async (t) => {
  const pid = lab.processes.pid(leader) ?? Number.NaN
  const reports = await holding([web.ipv4, web.ipv6], async () => {
    // The set's timeout ends the silence on time, however busy this machine is.
    const ports = `set ports { type ifname; flags timeout; elements = { "${leader}" timeout 3s }; }`
    const chain = "chain c { type filter hook forward priority 0; iifname @ports drop; oifname @ports drop; }"
    await runShellOnHost(layout.switch, `nft 'table bridge pause { ${ports}; ${chain}; }'`)
    process.kill(pid, "SIGSTOP")
    await setTimeout(3_000)
    process.kill(pid, "SIGCONT")
    for (const ip of [web.ipv4, web.ipv6]) await actions.waitForArpReply(lab, ip, { not: leader })
  })
  t.deepEqual(countBroken(reports), [0, 0])
})
