// What an administrator does on purpose.
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { setTimeout as sleep } from "node:timers/promises"
import { waitForEcmpRoute } from "../../../../lab/actions.ts"
import { buildCustomResource, buildLabConfiguration, buildService } from "../../../../lab/objects.ts"
import { pollUntil } from "../../../../lab/wait.ts"
import type { DevCluster } from "../../../dev-cluster/cluster.ts"
import { killAndWait } from "../../../dev-cluster/process.ts"
import { runShellOnHost } from "../../../dev-cluster/stacked.ts"
import { installTroupe, waitForSpeakers } from "../../../dev-cluster/troupe.ts"
import { createTroupeRunner } from "../client.ts"
import { faults, listKubeletPorts, waitForReconnect } from "./faults.ts"
import { kubeVip, startKubeVip } from "./kube-vip.ts"
import {
  inSystem,
  ips,
  onNode,
  readHolder,
  servers,
  setCondition,
  upgrade,
  useServer,
  waitForCalm,
  watchAddress,
  withoutFailure,
} from "./site.ts"

/** Returns a function that runs `troupe` through the address, and expects an exit code. It returns the output as one line. */
function createRunner(cluster: DevCluster) {
  const troupe = createTroupeRunner(cluster, `https://${ips.own}:6443`)
  return async (code: number, ...args: readonly string[]) => {
    const ended = await troupe(...args)
    assert.equal(ended.code, code, args.join(" "))
    return `${ended.out} ${ended.error}`.replaceAll(/\s+/g, " ")
  }
}

/** Follows the guide: the address is on node-1, by hand or by kube-vip, until Troupe has it. */
export async function takeOver(cluster: DevCluster): Promise<void> {
  const troupe = createRunner(cluster)
  if (kubeVip) await startKubeVip(cluster, ips.own, "node-1")
  assert.match(await troupe(2, "check", "--api-server-address=192.0.2.102"), /node-\d: Its certificate does not name/)
  assert.match(
    await troupe(2, "check", `--api-server-address=${cluster.layout.router.address}`),
    /Another host answers/,
  )
  assert.match(
    await troupe(0, "check", `--api-server-address=${ips.own}`),
    /already leads to an API server.*Not checked/,
  )

  await installTroupe(cluster)
  await withoutFailure(cluster, `taking the address over${kubeVip ? " from kube-vip" : ""}`, async () => {
    await upgrade(cluster, "--wait", `--set=apiServer.address=${ips.own}`)
    await waitForSpeakers(cluster)
    await waitForCalm(cluster)
    await removeOldOwner(cluster)
  })
  assert.match(await troupe(0, "status"), /API server's address 192.0.2.150: announced by node-\d, ready on/)
}

async function removeOldOwner(cluster: DevCluster): Promise<void> {
  const [, owner] =
    /(node-\d): the interface eth0 has the API server's address/.exec(await createRunner(cluster)(1, "status")) ?? []
  assert.ok(owner)
  const ports = await listKubeletPorts(cluster)
  for (const node of [...servers.filter((one) => one !== owner), owner])
    await cluster.processes.kill(`${node}-kube-vip`, "SIGTERM")
  // kube-vip may have deleted it.
  await onNode(cluster, owner, `ip address del ${ips.own}/32 dev eth0 || ${kubeVip !== undefined}`)
  await waitForReconnect(cluster, ports)
}

export async function checkCommands(cluster: DevCluster): Promise<void> {
  const troupe = createRunner(cluster)
  const node = await waitForCalm(cluster)
  await useServer(cluster, node)
  assert.match(
    await troupe(0, "explain", ips.own),
    /node-4 is not eligible to announce the address: the node has no ready API server/,
  )
  assert.match(await troupe(0, "status", "layer2"), new RegExp(`api-server ${ips.own} ${node}`))
  assert.match(await troupe(0, "history", ips.own), new RegExp(`${node}.*api-server|api-server.*${node}`))
  assert.equal(await cluster.kubectl([inSystem, "get", "servicel2statuses", "--output=name"]), "")

  const other = servers.find((one) => one !== node) ?? ""
  const end = await faults.etcd(cluster, other)
  await sleep(5_000)
  assert.match(await troupe(1, "diagnose", ips.own), new RegExp(`${other}: the API server is not ready`))
  await end()

  for (const value of ["", ips.kubeVip])
    await assert.rejects(
      upgrade(cluster, `--set=apiServer.address=${value}`),
      /would end the API server's address 192.0.2.150/,
    )
}

export async function checkDrain(cluster: DevCluster): Promise<void> {
  const troupe = createRunner(cluster)
  const node = await waitForCalm(cluster)
  const [second = "", last = ""] = servers.filter((one) => one !== node)
  // Unlike `get --watch`, this does not connect again.
  const args = [
    `--kubeconfig=${cluster.layout.directory}/client.kubeconfig`,
    "get",
    "--raw=/api/v1/namespaces/default/configmaps?watch=1&resourceVersion=0",
  ]
  const watch = spawn("ip", ["netns", "exec", cluster.layout.client.namespace, "kubectl", ...args])
  let events = ""
  watch.stdout.on("data", (chunk) => (events += chunk))
  const waitForEvent = (name: string) =>
    pollUntil(`waiting for the watch to show ${name}`, 20_000, async () => events.includes(name))
  try {
    await waitForEvent("kube-root-ca.crt")
    await withoutFailure(cluster, "two drains", async () => {
      for (const name of [node, second]) {
        await troupe(0, "drain", name, "--wait", "--timeout=3s")
        const marker = `after-${name}-${Date.now()}`
        await cluster.kubectl(["create", "configmap", marker])
        await waitForEvent(marker)
      }
      assert.equal(await readHolder(cluster), last)
      assert.match(await troupe(1, "drain", last), /No other node can announce .* api-server/)
      for (const name of [node, second]) await troupe(0, "undrain", name)
      await waitForCalm(cluster)
    })
  } finally {
    await killAndWait(watch)
  }
}

/** The kubelet learns of a shutdown from systemd, which these nodes lack. So this does what it would. */
export async function checkShutdown(cluster: DevCluster): Promise<void> {
  const node = await waitForCalm(cluster)
  const other = servers.find((one) => one !== node) ?? ""
  await useServer(cluster, other)
  // The death of etcd's leader would make all servers unready, wherever the address is. It hands over at SIGTERM.
  await withoutFailure(cluster, "an orderly shutdown", async () => {
    await cluster.inNode(node, "pkill", ["-KILL", "-x", "kubelet"])
    await setCondition(cluster, node, {
      type: "Ready",
      status: "False",
      reason: "KubeletNotReady",
      message: "node is shutting down",
    })
    // The ordinary Pods stop first.
    await sleep(2_000)
    await Promise.all([
      cluster.inNode(node, "pkill", ["-TERM", "-f", "^(/speaker|troupe speaker)|/speaker "]),
      cluster.processes.kill(`${node}-etcd`, "SIGTERM"),
      Promise.race([cluster.processes.kill(`${node}-kube-apiserver`, "SIGTERM"), sleep(3_000)]),
    ])
    await cluster.powerOff(node)
    await sleep(5_000)
    await cluster.powerOn(node)
    await waitForCalm(cluster)
  })
}

export async function checkUpgrades(cluster: DevCluster): Promise<void> {
  const node = await waitForCalm(cluster)
  await withoutFailure(cluster, "an upgrade", async () => {
    await upgrade(cluster, "--set=speaker.podAnnotations.upgraded=once")
    await waitForSpeakers(cluster)
  })
  await withoutFailure(cluster, "an upgrade that crashes, and its rollback", async () => {
    // A rollout would stop at the first node, which need not be the announcing one.
    await upgrade(cluster, "--set=speaker.extraArgs={--crash},speaker.updateStrategy.type=OnDelete")
    await cluster.kubectl([
      inSystem,
      "delete",
      "pods",
      "--selector=component=speaker",
      `--field-selector=spec.nodeName=${node}`,
    ])
    await pollUntil(
      "waiting for the restart time to end",
      120_000,
      async () => (await readHolder(cluster)) !== node,
      1_000,
    )
    await cluster.helm(["rollback", "metallb", inSystem])
    await waitForSpeakers(cluster)
    await waitForCalm(cluster)
  })
}

/** This changes the address, so it comes last. */
export async function checkBgp(cluster: DevCluster): Promise<void> {
  await waitForCalm(cluster)
  await useServer(cluster, "node-1")
  const named = buildCustomResource("v1beta1", "BGPAdvertisement", "api", { ipAddressPools: ["none"] })
  await cluster.apply([...buildLabConfiguration(cluster.layout), named])
  // The worker still uses the old address.
  await onNode(cluster, "node-1", `ip address add ${ips.own}/32 dev eth0`)
  await upgrade(
    cluster,
    `--set=apiServer.address=${ips.routed},apiServer.bgpAdvertisement=api,apiServer.giveUp=${ips.own}`,
  )
  await waitForSpeakers(cluster)
  await waitForEcmpRoute(cluster, `${ips.routed}/32`, servers)

  const watcher = await watchAddress(cluster, ips.routed)
  const end = await faults.frozen(cluster, "node-2")
  await waitForEcmpRoute(cluster, `${ips.routed}/32`, ["node-1", "node-3"])
  await watcher.stop()
  await withoutFailure(
    cluster,
    "BGP, while a server is frozen and returns",
    async () => {
      await end()
      await waitForEcmpRoute(cluster, `${ips.routed}/32`, servers)
    },
    ips.routed,
  )
}

/** One node, IPv6, a further port, and the first pool from the same installation, which contains the address. */
export async function checkOneNode(cluster: DevCluster): Promise<void> {
  const [first, second] = [ips.ipv6, "2001:db8:1::151"]
  await installTroupe(
    cluster,
    `--set=apiServer.address=${first},apiServer.ports={6443,9120},initialAddresses={${first}-${second}}`,
  )
  await withoutFailure(cluster, "one node with IPv6", () => sleep(3_000), first)
  const ask = (port: number) =>
    runShellOnHost(
      cluster.layout.client,
      `curl -skm3 -o /dev/null -w '%{http_code}' https://[${first}]:${port}/metrics || true`,
    )
  assert.deepEqual([await ask(9120), await ask(10_250)], ["401", "000"])

  for (const [name, wanted] of [["any"], ["greedy", first]] as const) {
    const { spec, ...service } = buildService(name)
    await cluster.apply([{ ...service, spec: { ...(spec as object), ipFamilies: ["IPv6"], loadBalancerIP: wanted } }])
  }
  const read = (name: string, path: string) =>
    cluster.kubectl(["get", "service", name, `--output=jsonpath={.status.${path}}`])
  await pollUntil(
    "waiting for the other address",
    60_000,
    async () => (await read("any", "loadBalancer.ingress[0].ip")) === second,
  )
  await pollUntil("waiting for the refusal", 30_000, async () =>
    /API server's address/.test(await read("greedy", "conditions")),
  )

  await cluster.helm(["uninstall", "metallb", inSystem, "--wait"])
  await pollUntil(
    "waiting for the tables to go",
    30_000,
    async () => !(await onNode(cluster, "node-1", "nft list tables")).includes("troupe"),
  )
}
