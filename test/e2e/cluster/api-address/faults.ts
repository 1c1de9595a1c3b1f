import assert from "node:assert/strict"
import { setTimeout as sleep } from "node:timers/promises"
import { pollUntil } from "../../../../lab/wait.ts"
import type { DevCluster } from "../../../dev-cluster/cluster.ts"
import { runShellOnHost } from "../../../dev-cluster/stacked.ts"
import { kubeVip, startKubeVip, stopKubeVip } from "./kube-vip.ts"
import {
  getHost,
  ips,
  onNode,
  readHolder,
  readSpeaker,
  servers,
  setCondition,
  useServer,
  waitForCalm,
  watchAddress,
  worker,
} from "./site.ts"

/** Begins a fault of a node, and returns how to end it. */
type Fault = (cluster: DevCluster, node: string) => Promise<() => unknown>

const kill =
  (program: string): Fault =>
  async (cluster, node) => {
    await cluster.processes.kill(`${node}-${program}`)
    return () => cluster.listControlPlanePrograms(node).forEach((one) => cluster.processes.start(one))
  }

const freeze =
  (program: string): Fault =>
  async (cluster, node) => {
    const pid = cluster.processes.pid(`${node}-${program}`)
    assert.ok(pid)
    process.kill(pid, "SIGSTOP")
    return () => process.kill(pid, "SIGCONT")
  }

export const faults = {
  power: async (cluster, node) => {
    await Promise.all([cluster.powerOff(node), cluster.processes.kill(`${node}-kube-vip`)])
    return () => cluster.powerOn(node)
  },
  killed: kill("kube-apiserver"),
  frozen: freeze("kube-apiserver"),
  etcd: kill("etcd"),
} satisfies Record<string, Fault>

const getMedian = (values: readonly number[]) => values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN
const format = (all: readonly number[]) =>
  `${(getMedian(all) / 1000).toFixed(1)} s (${all.map((ms) => (ms / 1000).toFixed(1)).join(", ")})`
const findOther = (node: string) => servers.find((one) => one !== node) ?? node

/** Measures a fault of the announcing node. kube-vip, if there is one, has its own address on the same node. */
export async function measureFault(cluster: DevCluster, name: keyof typeof faults, runs: number) {
  const gaps = { own: [] as number[], peer: [] as number[] }
  let detectionMs = 0
  for (let run = 0; run < runs; run++) {
    const node = await waitForCalm(cluster)
    detectionMs = (await readSpeaker(cluster, node))?.liveness?.detectionMs ?? 0
    await useServer(cluster, findOther(node))
    if (kubeVip) await startKubeVip(cluster, ips.kubeVip, node)
    const watchers = await Promise.all(
      [ips.own, ...(kubeVip ? [ips.kubeVip] : [])].map((ip) => watchAddress(cluster, ip)),
    )
    assert.equal(await readHolder(cluster), node)

    const end = await faults[name](cluster, node)
    try {
      const [own, peer] = await Promise.all(watchers.map((one) => one.waitForAnswer().then(() => one.stop())))
      assert.notEqual(await readHolder(cluster), node)
      if (own) gaps.own.push(own.gapMs)
      if (peer) gaps.peer.push(peer.gapMs)
    } finally {
      await stopKubeVip(cluster, ips.kubeVip)
      await end()
    }
  }
  console.log(`${name}: no answer for ${format(gaps.own)}${kubeVip ? `, with kube-vip for ${format(gaps.peer)}` : ""}`)
  return { ownMs: getMedian(gaps.own), peerMs: getMedian(gaps.peer), detectionMs }
}

/** Fails if the client's packets go to another node during the fault, or soon after it. */
async function checkStays(cluster: DevCluster, title: string, holder: string, work: () => Promise<unknown>) {
  const watcher = await watchAddress(cluster, ips.own)
  const seen = new Set<string | undefined>()
  const done = work().then(() => true)
  do seen.add(await readHolder(cluster))
  while (!(await Promise.race([done, sleep(200)])))
  console.log(
    `${title}: the address was on ${[...seen].join(", ")}; no answer for ${format([(await watcher.stop()).gapMs])}`,
  )
  assert.deepEqual([...seen], [holder], title)
}

export async function checkOtherFaults(cluster: DevCluster): Promise<void> {
  const holder = await waitForCalm(cluster)
  await useServer(cluster, holder)
  const hold = async (fault: Fault, nodes: readonly string[], ms: number) => {
    const ends = await Promise.all(nodes.map((node) => fault(cluster, node)))
    await sleep(ms)
    await Promise.all(ends.map((end) => end()))
    await waitForCalm(cluster)
  }
  const isLeader = async (node: string) =>
    /^etcd_server_is_leader 1/m.test(await onNode(cluster, node, "curl -fs http://127.0.0.1:2379/metrics"))
  const others = servers.filter((node) => node !== holder)

  await checkStays(cluster, "a server pauses for 1.5 s", holder, () => hold(faults.frozen, [holder], 1_500))
  if (await isLeader(holder)) await hold(faults.etcd, [holder], 4_000)
  const leaders = await Promise.all(others.map(isLeader))
  const leader = others[leaders.indexOf(true)]
  assert.ok(leader, "another node's etcd leads")
  await checkStays(cluster, "the node of etcd's leader dies", holder, () => hold(faults.power, [leader], 15_000))
  await checkStays(cluster, "etcd has no quorum for 10 s", holder, () => hold(freeze("etcd"), others, 10_000))
}

export async function listKubeletPorts(cluster: DevCluster): Promise<ReadonlySet<string>> {
  const sockets = await onNode(cluster, worker, `ss -Htnp state established dst ${ips.own}`)
  return new Set(sockets.match(/(?<=:)\d+(?= .*:6443 .*kubelet)/g))
}

/** A kubelet renews its Lease every 10 s, and gives a silent connection up only after 45 s. */
export async function waitForReconnect(cluster: DevCluster, before: ReadonlySet<string>): Promise<void> {
  assert.ok(before.size > 0)
  await pollUntil("waiting for the worker's kubelet to connect again", 30_000, async () => {
    const now = await listKubeletPorts(cluster)
    return now.size > 0 && now.isDisjointFrom(before)
  })
}

/** A kubelet must not stay with a server that answers only its pings. */
export async function checkReset(cluster: DevCluster): Promise<void> {
  const before = await listKubeletPorts(cluster)
  const [port] = before
  const isServing = async (node: string) =>
    (await onNode(cluster, node, `ss -Htn dst ${getHost(cluster, worker).address}:${port}`)) !== ""
  const node = servers[(await Promise.all(servers.map(isServing))).indexOf(true)] ?? ""
  await useServer(cluster, findOther(node))
  const end = await faults.etcd(cluster, node)
  await waitForReconnect(cluster, before)
  await end()
}

/** Boots the nodes in the given order. Returns the time from the first ready server with a running speaker to the first answer. */
export async function measurePowerCut(cluster: DevCluster, order: readonly string[]): Promise<number> {
  await waitForCalm(cluster)
  const names = cluster.layout.nodes.map(({ name }) => name)
  const unavailable = { type: "NetworkUnavailable", status: "True", reason: "CalicoIsDown" }
  for (const name of names) await setCondition(cluster, name, unavailable)
  await Promise.all(names.map((name) => cluster.powerOff(name)))
  await runShellOnHost(cluster.layout.client, "ip neighbor flush all")
  await useServer(cluster, order.find((name) => name !== worker) ?? "")

  const booted = Promise.all(order.map((name, i) => sleep(i * 5_000).then(() => cluster.powerOn(name))))
  const succeeds = (script: string) => `${script} >/dev/null && echo yes || true`
  const hasBoth = succeeds(
    "curl -fsm1 http://127.0.0.1:17472/healthz >/dev/null && curl -fskm1 https://127.0.0.1:6443/readyz",
  )
  const isAnswered = succeeds(`curl -fskm1 https://${ips.own}:6443/readyz`)
  const waitFor = (what: string, check: () => Promise<string>) =>
    pollUntil(`waiting for ${what}`, 300_000, async () => (await check()) !== "" && performance.now(), 250)
  const [startedMs, answeredMs] = await Promise.all([
    waitFor("a server and its speaker", async () =>
      (await Promise.all(servers.map((one) => onNode(cluster, one, hasBoth)))).join(""),
    ),
    waitFor("the address", () => runShellOnHost(cluster.layout.client, isAnswered)),
    booted,
  ])
  for (const name of names) await setCondition(cluster, name, { ...unavailable, status: "False" })
  console.log(`a power cut, and then ${order.join(", ")}: an answer after ${format([answeredMs - startedMs])}`)
  return answeredMs - startedMs
}
