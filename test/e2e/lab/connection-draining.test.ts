// The tests share one lab and run in order. A lab node ends connections itself, and resets those that it does not know.
import { spawn } from "node:child_process"
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import ava, { type ExecutionContext } from "ava"
import { parse } from "yaml"
import type { TrafficReport } from "../../../command/admin/chaos/traffic.ts"
import { fetchSpeakerStatus, killActor, requestDrain } from "../../../command/admin/connect/debug-client.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { restIntervalMs } from "../../../decisions/draining/probes.ts"
import type { LinkStatus } from "../../../decisions/draining/status.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import * as actions from "../../../lab/actions.ts"
import { createNamespaceClient } from "../../../lab/client.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { runProgram } from "../../../lab/run.ts"
import { getTestLabNode, startTestLab, type TestLab } from "../../../lab/lab.ts"
import { createLabLayout, type Host } from "../../../lab/layout.ts"
import { buildEndpointSlice, buildLabConfiguration, buildLayer2Pool, buildService } from "../../../lab/objects.ts"
import { trafficInNamespace } from "../../../command/admin/chaos/namespace.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { getProbePort, probeAddresses } from "../../../common/pass-table.ts"
import { labTest, troupe } from "../../support/lab/support.ts"
import { nextOutput } from "../../support/next-output.ts"
import { addNamespace } from "../../support/add-namespace.ts"

const layout = createLabLayout(`draining${process.pid}`, 3)
const names = layout.nodes.map(({ name }) => name)
const [strayPort, echoPort, foreignPort] = [81, 82, 83]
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
  const service = buildService("web", undefined, true)
  const ports = [80, strayPort, echoPort].map((port) => ({ name: `port-${port}`, port }))
  await lab.kube.apply({ ...service, spec: { ...(service["spec"] as object), ports } })
  shop = await actions.addDualStackService(lab, "shop", "routed")
  leader = await actions.waitForArpReply(lab, web.ipv4)
}

const getSocket = (node: string) => getDebugSocketPath(layout, node)
const onNode = (node: string, script: string) => runShellOnHost(getTestLabNode(layout, node), script)
const run = (...args: readonly string[]) => troupe([...args, `--lab=${layout.name}`]).ended
const getLeaderMac = () => [...lab.macs].find(([, node]) => node === leader)?.[0] ?? ""
const listOthers = () => names.filter((name) => name !== leader)

const waitForFamilies = (node: string, isMet: (family: LinkStatus) => boolean) =>
  pollUntil(`waiting for connection draining on ${node}`, 60_000, async () => {
    const { links = [] } = (await fetchSpeakerStatus(getSocket(node)).catch(() => undefined))?.draining ?? {}
    return links.length >= 2 && links.every(isMet)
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
    await waitForFamilies(successor, ({ reachable, packets }) => reachable === 2 && Boolean(packets?.passed))
    const metrics = await onNode(
      successor,
      `curl --silent --unix-socket ${getSocket(successor)} http://speaker/metrics`,
    )
    t.regex(metrics, /^troupe_connection_draining_packets_total\{family="ipv6",interface="eth0"\} [1-9]/m)
    t.regex(metrics, /^troupe_connection_draining_active\{family="ipv4",interface="eth0"\} 1$/m)
  })
  t.deepEqual(countBroken(reports), [0, 0, 0, 0])
  const { code, out } = await run("drain", leader, "--wait")
  t.is(code, 0, out)
  t.regex(out, /no connection depends on this node/)
  t.regex((await run("status")).out, /KEEPS CONNS\n(node-\d .* yes\n){3}/)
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

test("if the nodes may not send to a Service's address, status says so, and its connections are reset instead of hanging", async (t) => {
  const rules = `ct state established,related accept; ip daddr ${web.ipv4} drop`
  const removals = await Promise.all(
    names.map((node) => addRules(t, getTestLabNode(layout, node), "inet", "output", rules)),
  )
  // A new Service makes the trials frequent.
  await actions.addDualStackService(lab, "stir")
  for (const node of names)
    await waitForFamilies(node, ({ family, problem }) => (problem === undefined) === (family === "ipv6"))
  t.regex(
    (await run("status")).out,
    new RegExp(`IPv4 is inactive because a firewall or switch drops the packets for ${web.ipv4} port`),
  )
  t.deepEqual(listEnds(await holding([web.ipv4, web.ipv6], () => drainLeader(t))), ["ECONNRESET", ""])
  for (const remove of removals) await remove()
  await lab.kube.remove(buildService("stir"))
  for (const node of names) await waitForFamilies(node, ({ problem }) => problem === undefined)
})

/** Replaces a node's speaker by one that lacks capabilities, until the test ends. */
async function restrict(
  t: ExecutionContext,
  node: string,
  capabilities: string,
  ...flags: readonly string[]
): Promise<void> {
  const words = fs
    .readFileSync(`/proc/${lab.processes.pid(node)}/cmdline`, "utf8")
    .split("\0")
    .filter(Boolean)
  // After SIGINT no speaker follows, as far as this one knows.
  process.kill(lab.processes.pid(node) ?? Number.NaN, "SIGINT")
  await pollUntil("waiting for the table to go", 30_000, async () => (await onNode(node, "nft list ruleset")) === "")
  await pollUntil("waiting for the speaker", 30_000, () => lab.processes.kill(node))
  const { namespace } = getTestLabNode(layout, node)
  lab.processes.start({
    name: node,
    namespace,
    command: "setpriv",
    args: [`--bounding-set=${capabilities}`, ...words, ...flags],
  })
  t.teardown(() => lab.processes.kill(node).then(() => lab.startSpeaker(node)))
}

test("a speaker that was not asked to drain serves without NET_ADMIN, and status says why without a warning", async (t) => {
  const log = `${layout.directory}/${leader}.log`
  const { size } = fs.statSync(log)
  await restrict(t, leader, "-net_admin", "--connection-draining=auto")
  await waitForFamilies(leader, ({ problem }) => problem !== undefined)
  await actions.waitForNodeReply(lab, web.ipv4, leader)
  const { out } = await run("status")
  t.deepEqual(
    out.match(/^.*NET_ADMIN/gm),
    ["connection draining is inactive", "the Pods of a dead node are not avoided", "addresses do not answer ping"].map(
      (effect) => `${leader}: ${effect} because the speaker lacks the capability NET_ADMIN`,
    ),
  )
  t.deepEqual(
    fs
      .readFileSync(log)
      .subarray(size)
      .toString()
      .match(/"level":"\w+"(?=.*NET_ADMIN)/g),
    ['"level":"info"'],
  )
})

test("a speaker without NET_ADMIN warns once, and its missing table costs no other node a connection", async (t) => {
  await drainLeader(t)
  const standby = await actions.waitForArpReply(lab, web.ipv4)
  await requestDrain(getSocket(leader), "undo", false)
  const plain = listOthers().find((name) => name !== standby) ?? ""
  await restrict(t, plain, "-net_admin")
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

/** Sends segments from the client to the leader's MAC, `count` times. */
function sendSegments(count: number, ...segments: readonly object[]): Promise<string> {
  const script = fileURLToPath(new URL("../../support/lab/send-segments.ts", import.meta.url))
  const json = JSON.stringify(segments.map((one) => ({ sequence: 1, acknowledgement: 1, ack: true, ...one })))
  return runShellOnHost(layout.client, `${process.execPath} ${script} ${getLeaderMac()} ${count} '${json}'`)
}

/** A trial has the address and port of a Service too. */
const skipTrials = `ip saddr ${probeAddresses.ipv4.source} accept; ip6 saddr ${probeAddresses.ipv6.source} accept`
/** Below the client's own ports. Conntrack remembers a stray packet, so none is used twice. */
let nextPort = 1_024

function sendStrays(ip: string, count: number, destinationPort = strayPort): Promise<string> {
  const source = ip.includes(":") ? layout.client.address6 : layout.client.address
  nextPort += count
  return sendSegments(count, { source, destination: ip, sourcePort: nextPort - count, destinationPort })
}

/** Sends the leader one ACK of no connection, and returns how many frames with it cross the switch before its reset. */
async function countStrayFrames(t: ExecutionContext, ip: string, port = strayPort): Promise<number> {
  const rules = `${skipTrials}; tcp dport ${port} counter; tcp sport ${port} counter`
  const remove = await addRules(t, layout.switch, "bridge", "forward", rules)
  await sendStrays(ip, 1, port)
  const frames = await pollUntil("waiting for the reset", 10_000, async () => {
    const counters = await runShellOnHost(layout.switch, "nft list table bridge test")
    return /packets (\d+)[^]*packets 1 /.exec(counters)?.[1]
  })
  await remove()
  return Number(frames)
}

/** Waits until a new probe of the leader has returned. */
async function waitForProbe(family: "ip" | "ip6"): Promise<void> {
  await onNode(leader, `nft flush set ${family} troupe answered`)
  const isAnswered = async () => (await onNode(leader, `nft list set ${family} troupe answered`)).includes("elements")
  await pollUntil("waiting for a probe to return", 3 * restIntervalMs, isAnswered)
}

const forward = (value: number) => `sysctl --write net.ipv4.ip_forward=${value} net.ipv6.conf.all.forwarding=${value}`

test("probes that a stranger forges do not stop the real ones", async (t) => {
  const routes = (verb: string) => `ip route ${verb} 192.0.0.0/24 dev eth0; ip route ${verb} 100::/64 dev eth0`
  await onNode(leader, `${forward(1)}; ${routes("add")}`)
  t.teardown(() => onNode(leader, `${forward(0)}; ${routes("delete")}`))
  // Packets in both directions make conntrack call them established. The ports are those of the two other nodes.
  for (const { source, destination } of Object.values(probeAddresses))
    for (const port of [1, 2]) {
      const there = { source, destination, sourcePort: getProbePort("troupe"), destinationPort: port }
      const back = { source: destination, destination: source, sourcePort: port, destinationPort: there.sourcePort }
      await sendSegments(1, back, there, back, there)
    }
  await t.notThrowsAsync(Promise.all([waitForProbe("ip"), waitForProbe("ip6")]))
})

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
  const module = new URL("../../../io/nftables/pass-table.ts", import.meta.url)
  const link = `{ interfaceIndex: 2, interfaceName: "eth0", nodes: [], peers: new Map(), own: [] }`
  const script = `require("${fileURLToPath(module)}").createPassTableApi("other", "ipv4").create(${link}, new Map())`
  await onNode(leader, `${process.execPath} -e '${script}'`)
  await waitForProbe("ip")
  t.is(await onNode(leader, "nft delete table ip other"), "")
})

test("a saved ruleset loads before the interfaces exist, and a speaker replaces the old table in it", async (t) => {
  const file = `${layout.directory}/nftables.conf`
  await addRules(t, getTestLabNode(layout, leader), "inet", "input", "tcp dport 23 drop")
  await countStrayFrames(t, web.ipv4)
  await onNode(leader, `{ echo flush ruleset; nft list ruleset; } >${file}`)
  t.regex(await onNode(leader, `unshare --net sh -c 'nft --file ${file} && nft list ruleset'`), /tcp dport 23 drop/)
  const late = await actions.addDualStackService(lab, "late")
  const waitForLate = () =>
    pollUntil("waiting for the new addresses in the tables", 30_000, async () => {
      const ruleset = await onNode(leader, "nft list ruleset")
      return ruleset.includes(late.ipv4) && ruleset.includes(late.ipv6)
    })
  await waitForLate()
  await onNode(leader, `nft --file ${file}`)
  await waitForLate()
  // A copy that is still current may stay, so its rules must work as nft has read them.
  await onNode(leader, `{ echo flush ruleset; nft list ruleset; } | nft --file -`)
  await Promise.all([waitForProbe("ip"), waitForProbe("ip6")])
  t.deepEqual(countBroken(await holding([web.ipv4, web.ipv6], () => drainLeader(t))), [0, 0])
})

const echoServer = `net.createServer((s) => s.on("error", () => {}).pipe(s)).listen(${echoPort}, "::", () => console.log())`
/** Prints a line once it is connected. After each line of input, it waits for the echo of 20 kB, and prints whether that came. */
const echoClient = `const socket = net.connect(${echoPort}, process.argv[1], () => console.log())
process.stdin.on("data", () => socket.setTimeout(10_000).write(Buffer.alloc(20_000)))
socket.on("error", ({ code }) => console.log(code)).on("timeout", () => console.log("silent"))
socket.on("data", () => socket.bytesRead % 20_000 === 0 && socket.setTimeout(0) && console.log("whole"))`

async function startNode(t: ExecutionContext, { namespace }: Pick<Host, "namespace">, ...args: readonly string[]) {
  const child = spawn("ip", ["netns", "exec", namespace, process.execPath, "-e", ...args])
  t.teardown(() => child.kill())
  await nextOutput(child.stdout, `the program in ${namespace}`)
  return child
}

/** Opens an idle connection to each address. The result asks each for an echo, and returns `whole`, `silent` or an error code. */
async function openEchoes(t: ExecutionContext, ips: readonly string[]): Promise<() => Promise<readonly string[]>> {
  const clients = await Promise.all(ips.map((ip) => startNode(t, layout.client, echoClient, ip)))
  return () =>
    Promise.all(
      clients.map(async ({ stdin, stdout }) => {
        stdin.write("\n")
        return (await nextOutput(stdout, "the echo client")).trim()
      }),
    )
}

/** Waits until the client sends the addresses' packets to this node. */
const waitForClient = (ips: readonly string[], node: string) =>
  pollUntil(`waiting for the client to use ${node}`, 30_000, async () => {
    const client = createNamespaceClient(layout)
    const macs = await Promise.all(ips.map((ip) => client.getLearnedMac(ip)))
    return macs.every((mac) => lab.macs.get(mac ?? "") === node)
  })

test("a connection from a port that was used on another node survives a move to that node", async (t) => {
  const [ips, port] = [[web.ipv4, web.ipv6], 30_001]
  await drainLeader(t)
  const standby = await actions.waitForArpReply(lab, web.ipv4)
  // Conntrack then takes any packet for one of the closed connection. By default, it does so for half of the sequence numbers.
  const setLiberal = (value: number) => onNode(standby, `sysctl net.netfilter.nf_conntrack_tcp_be_liberal=${value}`)
  await setLiberal(1)
  t.teardown(() => setLiberal(0))
  await waitForClient(ips, standby)
  // The server closes first, so that the client may use the port again.
  for (const host of [web.ipv4, `[${web.ipv6}]`])
    await runShellOnHost(
      layout.client,
      `curl -gs --noproxy '*' -0 --ignore-content-length --local-port ${port} http://${host}/`,
    )
  const listTracked = () =>
    onNode(standby, `for f in ipv4 ipv6; do conntrack -L -f $f -p tcp --sport ${port}; done 2>&-`)
  t.regex(await listTracked(), /TIME_WAIT[^]*TIME_WAIT/)

  await requestDrain(getSocket(leader), "undo", false)
  await waitForClient(ips, leader)
  await pollUntil("waiting for the closed connections to go", 30_000, async () => (await listTracked()) === "")
  const script = `const socket = net.connect({ host: process.argv[1], port: 80, localPort: ${port} }, () => console.log())
process.stdin.on("data", () => socket.write("GET / HTTP/1.1\\r\\nHost: web\\r\\n\\r\\n"))
socket.on("data", (reply) => console.log(\`\${reply}\`.match(/node-\\d/)[0])).on("error", ({ code }) => console.log(code))`
  const clients = await Promise.all(ips.map((ip) => startNode(t, layout.client, script, ip)))
  await drainLeader(t)
  for (const { stdin, stdout } of clients) {
    stdin.write("\n")
    t.is((await nextOutput(stdout, "the client")).trim(), leader)
  }
})

test("a flood is hardly passed on, spares the connections that have moved, and has no lasting effect", async (t) => {
  const ips = [web.ipv4, web.ipv6]
  for (const ip of ips) t.is(await countStrayFrames(t, ip, foreignPort), 1)
  await drainLeader(t)
  const standby = await actions.waitForArpReply(lab, web.ipv4)
  await startNode(t, getTestLabNode(layout, standby), echoServer)
  const echo = await openEchoes(t, ips)
  await requestDrain(getSocket(leader), "undo", false)
  await waitForClient(ips, leader)
  t.deepEqual(await echo(), ["whole", "whole"])
  const count = 10_000
  for (const ip of ips) {
    const remove = await addRules(
      t,
      layout.switch,
      "bridge",
      "forward",
      `${skipTrials}; iifname "node-*" tcp dport ${strayPort} counter`,
    )
    await sendStrays(ip, count)
    t.deepEqual(await echo(), ["whole", "whole"])
    const frames = Number(/packets (\d+)/.exec(await runShellOnHost(layout.switch, "nft list table bridge test"))?.[1])
    await remove()
    // Without a limit, each would cause four.
    t.true(frames > 0 && frames < count, `${count} packets have caused ${frames} frames`)
    await pollUntil("waiting for the flood's end", 30_000, async () => (await countStrayFrames(t, ip)) === 1 + 2 * 2)
  }
  await waitForFamilies(leader, ({ packets }) => (packets?.limited ?? 0) > count / 2)
})

/** Starts an echo server in a Pod of the node, to which the node sends these addresses as kube-proxy does. */
async function startPod(t: ExecutionContext, node: string, { ipv4, ipv6 }: actions.DualStackAddresses) {
  const host = getTestLabNode(layout, node)
  const pod = { ...host, namespace: `${host.namespace}-pod`, address: "", address6: "" }
  const [net, net6] = [`10.244.${node.at(-1)}.`, `fd00:244:${node.at(-1)}::`]
  addNamespace(pod.namespace)
  t.teardown(() => runProgram("ip", ["netns", "delete", pod.namespace]))
  await onNode(
    node,
    `ip link add pod up type veth peer name eth0 netns ${pod.namespace}; ${forward(1)}
    ip address add ${net}1/24 dev pod; ip address add ${net6}1/64 dev pod nodad
    nft 'table inet proxy { chain c { type nat hook prerouting priority dstnat;
      ip daddr ${ipv4} tcp dport ${echoPort} dnat ip to ${net}2; ip6 daddr ${ipv6} tcp dport ${echoPort} dnat ip6 to ${net6}2; }; }'`,
  )
  t.teardown(() => onNode(node, `ip link delete pod; nft delete table inet proxy; ${forward(0)}`))
  await runShellOnHost(
    pod,
    `ip link set eth0 up; ip address add ${net}2/24 dev eth0; ip address add ${net6}2/64 dev eth0 nodad
    ip route add default via ${net}1; ip route add default via ${net6}1`,
  )
  await startNode(t, pod, echoServer)
  return { ...pod, address: `${net}2`, address6: `${net6}2` }
}

test("a terminating Pod keeps the connections that have moved, and they are reset when it is gone", async (t) => {
  const service = buildService("video", undefined, true)
  const spec = { ...(service["spec"] as object), selector: undefined, externalTrafficPolicy: "Local" }
  await lab.kube.apply({ ...service, spec: { ...spec, ports: [{ port: echoPort }] } })
  // Only one node can announce it, so it would refuse a later drain of that node.
  t.teardown(() => lab.kube.remove(service))
  const video = await pollUntil("waiting for the addresses", 30_000, async () => {
    const [ipv4, ipv6] = await actions.readServiceAddresses(lab, "video")
    return ipv4 !== undefined && ipv6 !== undefined && { ipv4, ipv6 }
  })
  const ips = [video.ipv4, video.ipv6]
  const [old, next] = [await startPod(t, "node-1", video), await startPod(t, "node-2", video)]

  async function setPods(ready: Host, terminating?: Host): Promise<void> {
    for (const family of ["IPv4", "IPv6"] as const) {
      const build = (pod: Host) => buildEndpointSlice({ namespace: "default", name: "video" }, family, [pod])
      const conditions = { ready: false, serving: false, terminating: true }
      const ending = terminating && (build(terminating)["endpoints"] as object[]).map((one) => ({ ...one, conditions }))
      await lab.kube.apply({
        ...build(ready),
        endpoints: [...(build(ready)["endpoints"] as object[]), ...(ending ?? [])],
      })
    }
    for (const node of [old.name, next.name])
      await pollUntil("waiting for the tables", 30_000, async () => {
        const ruleset = await onNode(node, "nft list ruleset")
        const isListed = (pod: Host) => [pod.address, pod.address6].map((ip) => ruleset.includes(` . ${ip}`))
        return [old, next, ready].every((pod) => isListed(pod).every((is) => is === [ready, terminating].includes(pod)))
      })
  }

  await setPods(old)
  for (const ip of ips) await actions.waitForNodeReply(lab, ip, old.name)
  const moved = await openEchoes(t, ips)

  await setPods(next, old)
  await waitForClient(ips, next.name)
  const stayed = await openEchoes(t, ips)
  t.deepEqual(await moved(), ["whole", "whole"])

  await runShellOnHost(old, "ip address flush dev eth0")
  // The second Pod leaves the EndpointSlices too, as when its labels change.
  await setPods({ ...next, address: "10.244.2.3", address6: "fd00:244:2::3" })
  t.deepEqual(await moved(), ["ECONNRESET", "ECONNRESET"])
  t.deepEqual(await stayed(), ["whole", "whole"])
})

test("clients on a second interface keep their connections, and status names the address where they cannot", async (t) => {
  const vlan = { ipv4: "203.0.113.200", ipv6: "2001:db8:4::200" }
  await runShellOnHost(layout.switch, "ip link add lan2 up type bridge")
  t.teardown(() => runShellOnHost(layout.switch, "ip link delete lan2"))
  for (const [i, host] of [layout.client, ...layout.nodes].entries()) {
    const port = `${host.name}-2`
    await runShellOnHost(
      layout.switch,
      `ip link add ${port} up master lan2 type veth peer name eth1 netns ${host.namespace}`,
    )
    t.teardown(() => runShellOnHost(layout.switch, `ip link delete ${port}`))
    await runShellOnHost(
      host,
      `sysctl --write net.ipv4.conf.eth0.rp_filter=1 net.ipv6.conf.eth1.accept_dad=0; ip link set eth1 up
      ip address add 203.0.113.13${i}/25 dev eth1; ip address add 2001:db8:4::13${i}/64 dev eth1`,
    )
    t.teardown(() => runShellOnHost(host, "sysctl --write net.ipv4.conf.eth0.rp_filter=0"))
    if (i > 0)
      await runShellOnHost(host, `ip route add local ${vlan.ipv4} dev lo; ip route add local ${vlan.ipv6} dev lo`)
  }

  const [pool, advertisement] = buildLayer2Pool("vlan", [`${vlan.ipv4}/32`, `${vlan.ipv6}/128`]) as [
    LabObject,
    LabObject,
  ]
  await lab.kube.apply({ ...pool, spec: { ...(pool["spec"] as object), autoAssign: false } })
  await lab.kube.apply({ ...advertisement, spec: { ipAddressPools: ["vlan"], interfaces: ["eth1"] } })
  await actions.addDualStackService(lab, "vlan", "vlan")
  t.teardown(() => lab.kube.remove(buildService("vlan")))

  const ips = [vlan.ipv4, vlan.ipv6]
  const findNode = async (ip: string) => /node-\d/.exec(await actions.waitForHttpResponse(lab, ip))?.[0] ?? ""
  const old = await findNode(vlan.ipv4)
  await findNode(vlan.ipv6)
  for (const node of names)
    await pollUntil("waiting for the tables of eth1", 30_000, async () => {
      const script = "nft list map ip troupe.eth1 hop2; nft list map ip6 troupe.eth1 hop2"
      const maps = await onNode(node, script).catch(() => "")
      return ips.every((ip) => maps.includes(ip))
    })

  t.teardown(() => requestDrain(getSocket(old), "undo", false))
  const reports = await holding(ips, async () => {
    await requestDrain(getSocket(old), "drain", false)
    for (const ip of ips) await pollUntil("waiting for the move", 30_000, async () => (await findNode(ip)) !== old)
  })
  t.deepEqual(countBroken(reports), [0, 0])

  const next = await findNode(vlan.ipv4)
  await onNode(next, "ip address flush dev eth1 scope global")
  await pollUntil("waiting for the warnings", 30_000, async () => {
    const { out } = await run("status")
    return ips.every((ip) => out.includes(`${next}: connection draining for ${ip} on eth1 is inactive because`))
  })
})

test("path MTU discovery works for a connection that has stayed behind", async (t) => {
  const { wan, wan6 } = layout.subnets
  const viaRouter = (verb: string) =>
    runShellOnHost(
      layout.client,
      `ip route ${verb} ${web.ipv4} via ${wan.router}; ip route ${verb} ${web.ipv6} via ${wan6.router}`,
    )
  await viaRouter("add")
  t.teardown(() => viaRouter("delete"))
  await startNode(t, getTestLabNode(layout, leader), echoServer)
  const echo = await openEchoes(t, [web.ipv4, web.ipv6])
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
  t.deepEqual(await echo(), ["whole", "whole"])
})

test("the BGP guide's way to change a password breaks no connection", async (t) => {
  const page = fs.readFileSync("docs/guides/bgp.md", "utf8")
  const [oldNodes, newNodes] = page
    .matchAll(/^ +nodeSelectors: .*bgp-password.*/gm)
    .map(([line]) => parse(line) as object)
  const [, key = "", value] =
    /kubectl label node \S+ (\S+)=(\S+)/.exec(page.slice(page.indexOf("## Change the password"))) ?? []
  const peer = buildLabConfiguration(layout).find(({ kind }) => kind === "BGPPeer") as LabObject
  const withSpec = (name: string, spec: object) => ({
    ...peer,
    metadata: { ...peer.metadata, name },
    spec: { ...(peer["spec"] as object), ...spec },
  })
  const file = `${layout.directory}/bird.conf`
  const reports = await holding([shop.ipv4, shop.ipv6], async () => {
    await lab.kube.apply(withSpec("router", { ...oldNodes }))
    await lab.kube.apply(withSpec("second", { ...newNodes, password: "second" }))
    for (const node of names) {
      await lab.kube.apply({
        apiVersion: "v1",
        kind: "Node",
        metadata: { name: node, labels: { [key]: value } },
      } as LabObject)
      await waitForRoutes(names.filter((other) => other !== node))
      const start = `protocol bgp ${node.replace("-", "")} {`
      fs.writeFileSync(file, fs.readFileSync(file, "utf8").replace(start, `${start} password "second";`))
      await runShellOnHost(layout.router, `birdc -s ${layout.directory}/bird.ctl configure`)
      await waitForRoutes(names)
    }
    await lab.kube.remove(peer)
    await lab.kube.apply(withSpec("second", { password: "second" }))
  })
  t.deepEqual(countBroken(reports), [0, 0])
})

// The leader is held down afterwards, so this test comes last.
test("a pause that moves the addresses breaks no connection", async (t) => {
  const pid = lab.processes.pid(leader) ?? Number.NaN
  const reports = await holding([web.ipv4, web.ipv6], async () => {
    // The set's timeout ends the silence on time, however busy this machine is.
    const ports = `set ports { type ifname; flags timeout; elements = { "${leader}" timeout 3s }; }`
    const chain = "chain c { type filter hook forward priority 0; iifname @ports drop; oifname @ports drop; }"
    // After about 5 s, gossip would declare the node dead, so the shell must not wait for a CPU.
    const pause = `kill -STOP ${pid}; sleep 3; kill -CONT ${pid}`
    const silence = `nft 'table bridge pause { ${ports}; ${chain}; }'`
    await runShellOnHost(layout.switch, `renice -n -20 $$; set -e; ${silence}; ${pause}`)
    for (const ip of [web.ipv4, web.ipv6]) await actions.waitForArpReply(lab, ip, { not: leader })
  })
  t.deepEqual(countBroken(reports), [0, 0])
})
