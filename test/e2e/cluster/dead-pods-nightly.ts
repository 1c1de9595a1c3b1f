// What must never happen while the Pods of a dead node are avoided, and when an address answers ping, with the real kube-proxy.
// The optional argument is its mode: iptables or nftables. It needs root and takes about twelve minutes.
// `test/bench/dead-pods.ts` counts the requests that fail.
import assert from "node:assert/strict"
import fs from "node:fs"
import { setTimeout as sleep } from "node:timers/promises"
import type { Service } from "../../../kubernetes/objects.ts"
import { waitForArpReply } from "../../../lab/actions.ts"
import type { Host } from "../../../lab/layout.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import {
  addClusterService,
  buildDemoDeployment,
  configureCluster,
  installTroupe,
  restartSpeakers,
} from "../../dev-cluster/troupe.ts"
import { countTables, createPinger, createTroupeRunner, holdConnections } from "./client.ts"

const proxyMode = process.argv[2] === "nftables" ? "nftables" : "iptables"
const cluster = await startCluster({ name: `pods${process.pid}`, proxyMode, onProgress: console.log })
process.once("SIGINT", () => void cluster.stop().then(() => process.exit(1)))
const { layout } = cluster
const troupe = createTroupeRunner(cluster)
const onClient = (script: string) => runShellOnHost(layout.client, script)
const step = (title: string) => console.log(`${new Date().toISOString().slice(11, 19)} ${title}`)

/** Sends requests at once, and returns the nodes whose Pods have answered. A request that failed counts as `none`. */
async function ask(ip: string, { count = 24, port = 80, seconds = 3 } = {}): Promise<readonly string[]> {
  const url = `http://${ip.includes(":") ? `[${ip}]` : ip}:${port}/`
  const one = `(echo $(curl --globoff --silent --noproxy '*' --max-time ${seconds} '${url}' || echo none)) &`
  return [...new Set((await onClient(`for i in $(seq ${count}); do ${one} done; wait`)).trim().split("\n"))].sort()
}

const udpClient = `Promise.all(Array.from({ length: 30 }, (_, index) => new Promise((done) => {
  setTimeout(done, 400, "none")
  const socket = require("dgram").createSocket("udp4").on("message", (pod) => done(String(pod)))
  socket.bind(20000 + index, () => socket.send("?", 80, process.argv[1]))
}))).then((all) => { console.log(all.join(" ")); process.exit() })`
/** Returns who answers each of 30 UDP flows. They keep their ports from one call to the next. */
const askFlows = async (ip: string) =>
  (await onClient(`${process.execPath} --eval '${udpClient}' ${ip}`)).trim().split(" ")

const { isPinged, waitForPing } = createPinger(cluster)
const readRules = (node: Host) => runShellOnHost(node, "nft list table ip troupe_avoid 2>/dev/null || true")
const waitForRules = (node: Host, what: string, isDone: (rules: string) => boolean, limitMs = 20_000) =>
  pollUntil(`waiting for ${node.name} to ${what}`, limitMs, async () => isDone(await readRules(node)))
const waitForNoRules = () =>
  pollUntil("waiting for the rules to go", 30_000, async () => (await countTables(cluster, "troupe_avoid")) === 0)

/** The switch drops the node's frames, as if its machine were paused. */
async function whileCutOff(node: Host, work: () => Promise<unknown>): Promise<void> {
  const rules = `iifname "${node.name}" drop; oifname "${node.name}" drop`
  await runShellOnHost(
    layout.switch,
    `nft 'table bridge cut { chain forward { type filter hook forward priority 0; ${rules}; }; }'`,
  )
  await work()
  await runShellOnHost(layout.switch, "nft delete table bridge cut")
}

async function signalSpeaker({ name }: Host, signal: string): Promise<void> {
  const script = `for p in /proc/[0-9]*; do grep -qa -- '--ml-bind[p]ort\\|--connection-d[r]aining' $p/cmdline && kill -s ${signal} \${p#/proc/} && echo sent; done; true`
  assert.match((await cluster.inNode(name, "sh", ["-c", script])).out, /sent/)
}

async function assertNoVerdict(seconds: number): Promise<void> {
  for (let half = 0; half < 2 * seconds; half++) {
    assert.equal(await countTables(cluster, "troupe_avoid"), 0)
    await sleep(500)
  }
}

try {
  await installTroupe(cluster)
  await cluster.apply([buildDemoDeployment(3)])
  await configureCluster(cluster)
  const ports = ["TCP", "UDP"].map((protocol) => ({ name: protocol.toLowerCase(), protocol, port: 80 }))
  const web = await addClusterService(cluster, "web", undefined, { ports })
  await waitForAllBackends(cluster, web.ipv4)
  const leaderName = await waitForArpReply(cluster, web.ipv4)
  const [victim, third] = layout.nodes.filter(({ name }) => name !== leaderName)
  assert.ok(victim !== undefined && third !== undefined)
  const leader = layout.nodes.find(({ name }) => name === leaderName) as Host
  const living = [leader.name, third.name].sort()

  const add = async (name: string, spec: Service["spec"], pool?: string) =>
    (await addClusterService(cluster, name, pool, spec)).ipv4
  const pod = await cluster
    .kubectl(["get", "pods", `--field-selector=spec.nodeName=${victim.name}`, "--output=name"])
    .then((out) => out.trim())
  await cluster.kubectl(["label", pod, "only=here"])
  const services = {
    admitted: await add("admitted", { loadBalancerSourceRanges: [`${layout.client.address}/32`] }),
    closed: await add("closed", { loadBalancerSourceRanges: ["203.0.113.0/24"] }),
    local: await add("local", { externalTrafficPolicy: "Local" }),
    sticky: await add("sticky", { sessionAffinity: "ClientIP" }),
    lone: await add("lone", { selector: { only: "here" } }),
    raw: await add("raw", {}),
    nat: await add("nat", {}),
    routed: await add("routed", {}, "routed"),
  }
  // The client reaches these through the leader, whichever node announces them.
  for (const ip of Object.values(services).filter((one) => one !== services.routed))
    for (const host of [layout.client, layout.router])
      await runShellOnHost(host, `ip route add ${ip} via ${leader.address}`)
  await runShellOnHost(leader, "sysctl -qw net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0")

  step("announced addresses answer ping, but only to the sources of their Services")
  for (const ip of [web.ipv4, web.ipv6, services.admitted, services.routed]) await waitForPing(ip, true)
  assert.equal(await isPinged(services.closed), false)
  await runShellOnHost(leader, `ping -c1 -W5 ${web.ipv4}`)

  step("a packet for a closed port crosses the router once, and a node at rest writes at most four times a minute")
  const counter = `chain forward { type filter hook forward priority 0; ip daddr ${services.routed} udp dport 81 counter; }`
  await runShellOnHost(layout.router, `nft 'table ip count { ${counter}; }'`)
  await sleep(12_000)
  await onClient(`bash -c 'echo > /dev/udp/${services.routed}/81'`)
  const monitored = `${layout.directory}/transactions`
  await runShellOnHost(leader, `timeout 60 stdbuf -oL nft monitor >${monitored} 2>&1 &`)
  await sleep(60_000)
  // kube-proxy writes with iptables or nft.
  const writes = fs.readFileSync(monitored, "utf8").match(/^# new generation .*\((?!ip6?tables|nft).*/gm) ?? []
  console.log(`${writes.length} writes in a minute`)
  assert.ok(writes.length > 0 && writes.length <= 4, writes.join("\n"))
  assert.match(await runShellOnHost(layout.router, "nft list table ip count"), /packets 1 /)

  step("a running ping ends with the announcement")
  await waitForPing(services.lone, true, "-e7")
  await cluster.kubectl(["label", pod, "only-"])
  await waitForPing(services.lone, false, "-e7")
  await cluster.kubectl(["label", pod, "only=here"])

  step("a restart of the speakers costs no ping, and no node counts as dead")
  const rollout = { isDone: false }
  const restarted = restartSpeakers(cluster).finally(() => (rollout.isDone = true))
  while (!rollout.isDone) {
    assert.ok(await isPinged(web.ipv4, "-W3"))
    await assertNoVerdict(0.5)
  }
  await restarted

  step("a speaker that hangs is no dead node")
  await sleep(6_000)
  await signalSpeaker(victim, "STOP")
  await assertNoVerdict(10)
  await signalSpeaker(victim, "CONT")
  await sleep(8_000)

  step("a node behind a firewall is not dead, even when its speaker crashes")
  await runShellOnHost(
    victim,
    "nft 'table inet closed { chain input { type filter hook input priority 0; tcp dport 7946 drop; }; }'",
  )
  await assertNoVerdict(9)
  await signalSpeaker(victim, "KILL")
  await assertNoVerdict(8)
  await runShellOnHost(victim, "nft delete table inet closed")
  await sleep(15_000)

  step("a pause of 3 s breaks no connection, and the rules go with it")
  const flows = await askFlows(web.ipv4)
  assert.deepEqual(new Set(flows), new Set([...living, victim.name]))
  await holdConnections(cluster, "pause", [web.ipv4, web.ipv6], async () => {
    await whileCutOff(victim, () => Promise.all([sleep(3_000), waitForRules(leader, "avoid the Pod", Boolean)]))
    await waitForNoRules()
  }).then((reports) =>
    assert.deepEqual(
      reports.map(({ broken }) => broken),
      [0, 0],
    ),
  )

  assert.deepEqual(await askFlows(web.ipv4), flows, "an answered UDP flow keeps its Pod")

  step("while the node is gone, only the clients that kube-proxy admits are served")
  await sleep(3_000)
  const sticksTo = await ask(services.sticky, { count: 1 })
  const hostRules = [`raw ${services.raw} -j DROP`, `nat ${services.nat} -j ACCEPT`].map((text) =>
    text.replace(" ", ` -I PREROUTING -s ${layout.client.address} -d `),
  )
  // In the mode nftables, no rule of iptables keeps a packet from kube-proxy, except by dropping it.
  const stopped = proxyMode === "iptables" ? [services.raw, services.nat] : [services.raw]
  for (const node of layout.nodes) for (const rule of hostRules) await runShellOnHost(node, `iptables -t ${rule}`)
  const detoured = await new Promise<Awaited<ReturnType<typeof holdConnections>>>((resolve, reject) => {
    const back = Promise.withResolvers<void>()
    whileCutOff(victim, async () => {
      await waitForRules(leader, "avoid the Pod", Boolean)
      for (const ip of [web.ipv4, web.ipv6, services.admitted]) assert.deepEqual(await ask(ip), living)
      for (const ip of [services.closed, ...stopped]) {
        // Another client's admission must not count for this one.
        await runShellOnHost(layout.router, `curl --silent --noproxy '*' --max-time 3 http://${ip}/ || true`)
        assert.deepEqual(await ask(ip, { seconds: 1.5 }), ["none"], ip)
      }
      assert.deepEqual(await ask(web.ipv4, { port: 81, seconds: 1 }), ["none"])
      const stuck = await ask(services.sticky)
      assert.ok(stuck.length === 1 && living.includes(stuck[0] ?? ""), stuck.join())
      if (living.includes(sticksTo[0] ?? "")) assert.deepEqual(stuck, sticksTo)
      assert.deepEqual(await ask(services.local), [leader.name])
      const rules = await readRules(leader)
      assert.ok(![services.local, services.lone].some((ip) => rules.includes(`${ip} `)), rules)

      const forward = "table inet stop { chain forward { type filter hook forward priority 0; tcp dport 80 drop; }; }"
      await runShellOnHost(leader, `nft '${forward}'`)
      assert.deepEqual(await ask(web.ipv4, { seconds: 1 }), ["none"], "the host's firewall")
      await runShellOnHost(leader, "nft delete table inet stop")
      await pollUntil("waiting for the UDP flows to move", 20_000, async () =>
        (await askFlows(web.ipv4)).every((pod, at) => (flows[at] === victim.name ? pod !== "none" : pod === flows[at])),
      )
      holdConnections(cluster, "detoured", [web.ipv4], () => back.promise).then(resolve, reject)
      await sleep(2_000)
    })
      .then(waitForNoRules)
      .then(() => back.resolve(), reject)
  })
  assert.equal(detoured[0]?.broken, 0)
  await waitForAllBackends(cluster, web.ipv4)

  step("a node that does not forward is avoided, and the status names it")
  await runShellOnHost(victim, "sysctl -qw net.ipv4.ip_forward=0")
  await waitForRules(leader, "avoid the Pod", Boolean, 30_000)
  assert.deepEqual(await ask(web.ipv4), living)
  assert.deepEqual(await ask(web.ipv6), [...living, victim.name].sort(), "its IPv6 works")
  await pollUntil("waiting for the status", 30_000, async () =>
    /forwarding is off/.test((await troupe("status")).out.replaceAll(/\s+/g, " ")),
  )
  await runShellOnHost(victim, "sysctl -qw net.ipv4.ip_forward=1")
  await waitForNoRules()
  await waitForAllBackends(cluster, web.ipv4)
  await sleep(20_000)

  step("after a power loss, the commands tell who avoids whom, and the rules end when Kubernetes has removed the Pod")
  await sleep(5_000)
  await cluster.powerOff(victim.name)
  await waitForRules(leader, "avoid the Pod", Boolean)
  assert.deepEqual(await ask(web.ipv4), living)
  await sleep(3_000)
  const sentence = new RegExp(`${leader.name}( and \\S+)? sends? no new connections to the Pods of ${victim.name}`)
  const [status, explained, history] = await Promise.all([
    troupe("status"),
    troupe("explain", "node", victim.name),
    troupe("history"),
  ])
  for (const { out, error } of [status, explained]) assert.match(`${out}${error}`.replaceAll(/\s+/g, " "), sentence)
  assert.match(history.out, new RegExp(`${leader.name} +avoids the Pods of ${victim.name}`))
  const events = await cluster.kubectl(["get", "events", "--all-namespaces", "--field-selector=reason=PodsAvoided"])
  assert.match(events, new RegExp(`node/${victim.name} +${leader.name} gets no response`))
  await waitForRules(leader, "delete the rules", (rules) => rules === "", 120_000)
  await waitForNoRules()
  assert.deepEqual(await ask(web.ipv4), living)

  step("heartbeats excuse a node whose firewall also stops gossip")
  await onClient(`ip route add ${web.ipv4} via ${leader.address}`)
  const closed = "meta l4proto { tcp, udp } th dport 7946 drop"
  await runShellOnHost(
    third,
    `nft 'table inet closed { chain input { type filter hook input priority 0; ${closed}; }; }'`,
  )
  await assertNoVerdict(12)
  await runShellOnHost(third, "nft delete table inet closed")
  await sleep(12_000)

  step("it works between the last two nodes while the API server is down")
  await cluster.processes.kill("kube-apiserver")
  await whileCutOff(third, async () => {
    await waitForRules(leader, "avoid the Pod", Boolean)
    assert.deepEqual(await ask(web.ipv4), [leader.name])
    await sleep(130_000)
    assert.deepEqual(await ask(web.ipv4, { count: 60, seconds: 2 }), [leader.name], "the detour has no end of its own")
  })
  await waitForRules(leader, "delete the rules", (rules) => rules === "")
  step("passed")
} finally {
  await cluster.stop()
}
process.exit(0)
