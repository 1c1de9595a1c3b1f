// Follows the advice that needs kubelets or kube-proxy, as it is printed. Arguments select checks by name.
import assert from "node:assert/strict"
import fs from "node:fs"
import { waitForArpReply } from "../../../lab/actions.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { release } from "../../../common/release.ts"
import { buildLayerTar } from "../../../deploy/image/layer.ts"
import { renderManifests } from "../../../deploy/release/files.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { packPrograms } from "../../dev-cluster/host-image.ts"
import {
  addClusterService,
  buildDemoDeployment,
  configureCluster,
  installTroupe,
  waitForSpeakers,
} from "../../dev-cluster/troupe.ts"
import { findChanging, readChanging } from "../../support/changing-commands.ts"
import { importImage } from "./metallb-images.ts"
import { createReader, type Reader } from "./reader.ts"
import { checkSecondNetwork } from "./second-network.ts"

async function checkPodSecurity({ cluster, type, checkOthers }: Reader): Promise<void> {
  await type("kubectl label --overwrite namespace metallb-system pod-security.kubernetes.io/enforce=baseline")
  await type("kubectl -n metallb-system delete pods -l component=speaker")
  const said = await pollUntil("waiting for the refusal", 120_000, async () => {
    const text = await type("troupe diagnose web || true")
    return text.includes("PodSecurity") && text
  })
  for (const command of findChanging(said)) await type(command)
  await waitForSpeakers(cluster)
  await checkOthers()
}

async function checkKeyRotation({ cluster, follow, checkOthers }: Reader): Promise<void> {
  await follow("reference/security.md", /patch secret/)
  const readLogs = () => cluster.kubectl(["-n", "metallb-system", "logs", "-l", "component=speaker", "--tail=-1"])
  const countStarted = async () => (await readLogs()).match(/gossip key rotation started/g)?.length
  await pollUntil(
    "waiting for the rotation",
    120_000,
    async () => (await countStarted()) === cluster.layout.nodes.length,
    1_000,
  )
  await checkOthers()
}

/** The nodes cannot pull BusyBox, so they get this machine's. */
async function checkDebugShell({ cluster, type, checkOthers }: Reader): Promise<void> {
  const image = "troupe.invalid/busybox:debian"
  const shell = { path: "usr/bin/sh", content: fs.readFileSync("/bin/busybox"), isExecutable: true }
  // ldd fails for a static BusyBox. A dynamic one needs the C library and its resolver.
  const programs = packPrograms(fs.globSync("/lib/*/libresolv.so.2"), ["/bin/busybox"])
  await importImage(cluster, image, "busybox", [programs, { description: "sh", tar: await buildLayerTar([shell]) }])

  const pod = await type(
    "kubectl -n metallb-system get pods -l component=speaker -o 'jsonpath={.items[0].metadata.name}'",
  )
  const printed = readChanging("docs/guides/troubleshooting.md").find((one) => one.includes(" debug -it")) ?? "false"
  const command = printed.replace("SPEAKER-POD", pod).replace("busybox", image)
  // What is typed before kubectl has attached can get lost.
  const keys = "while sleep 2; do echo '/bin/busybox ps; /bin/busybox ip address; exit' || break; done"
  const shown = await type(`${keys} | script -qec '${command}' /dev/null`)
  assert.match(shown, /^ +1 .*speaker/m)
  assert(
    cluster.layout.nodes.some(({ address }) => shown.includes(`inet ${address}/`)),
    shown,
  )
  await checkOthers()
}

async function checkMaintenance({ follow, type, checkOthers }: Reader): Promise<void> {
  await follow("guides/connection-draining.md", /node-2/)
  await follow("guides/dead-nodes.md", /^troupe drain node-2/)
  await follow("guides/drain.md", /node-2/, checkOthers)
  assert.equal(await type("kubectl get node node-2 -o 'jsonpath={.spec.taints}'"), "")
}

/** As when k3s stops: the node's kubelet and kube-proxy end, and its containers go on running. */
const checkStoppedKubelet = (reader: Reader) =>
  checkDrainAdvice(reader, async (node) => {
    await reader.cluster.inNode(node, "pkill", ["-KILL", "-x", "kubelet|kube-proxy"])
    await reader.type(`kubectl wait node ${node} --for=condition=Ready=Unknown --timeout=120s`)
    return `troupe drain ${node} --force`
  })

/** Only kube-proxy ends, so the node stays Ready. */
const checkStoppedProxy = (reader: Reader) =>
  checkDrainAdvice(reader, async (node) => {
    await reader.cluster.inNode(node, "pkill", ["-KILL", "-x", "kube-proxy"])
    const isReported = async () => (await reader.type("troupe status || true")).includes(`${node}: kube-proxy`)
    await pollUntil("waiting for the speaker to miss kube-proxy", 120_000, isReported, 10_000)
    return `troupe drain ${node}`
  })

/** Replaces a Service's Pod while its leader's rules are stale. `breakNode` returns the command that `diagnose` must advise. */
async function checkDrainAdvice(
  { cluster, type, succeeds, checkOthers }: Reader,
  breakNode: (node: string) => Promise<string>,
): Promise<void> {
  const { client, nodes } = cluster.layout
  const { ipv4 } = await addClusterService(cluster, "solo", undefined, { selector: { app: "solo" } })
  const waitFor = (what: string, script: string) =>
    pollUntil(`waiting for ${what}`, 90_000, () => succeeds(client, script), 500)
  await cluster.apply([buildDemoDeployment(1, { name: "solo" })])
  await waitFor("the Service", `curl -f -m 3 ${ipv4}`)

  const leader = await waitForArpReply(cluster, ipv4)
  const other = nodes.find(({ name }) => name !== leader)?.name
  const replacePod = async () => {
    await type(`kubectl patch deployment solo -p '{"spec": {"template": {"spec": {"nodeName": "${other}"}}}}'`)
    await type("kubectl rollout restart deployment solo && kubectl rollout status deployment solo")
    // Without its kubelet, an old Pod on the leader would never end, and go on answering.
    const countPods = async () =>
      (await cluster.kubectl(["get", "pods", "-l", "app=solo", "-o", "name"])).match(/solo/g)?.length
    await pollUntil("waiting for the old Pods to end", 60_000, async () => (await countPods()) === 1, 500)
  }
  await replacePod()
  const advice = await breakNode(leader)
  await replacePod()
  await waitFor("the outage", `! curl -f -m 3 ${ipv4}`)

  const commands = findChanging(await type("troupe diagnose solo || true"))
  assert.deepEqual(commands, [advice])
  for (const command of commands) await type(command)
  await waitFor("the Service to return", `curl -f -m 3 ${ipv4}`)
  await checkOthers()

  await cluster.powerOff(leader)
  await cluster.powerOn(leader)
  await type(`kubectl wait node ${leader} --for=condition=Ready --timeout=120s`)
  await waitForSpeakers(cluster)
  await type(`troupe undrain ${leader} && kubectl delete service,deployment solo`)
  await checkOthers()
}

async function checkUpgrades({ cluster, follow, type, succeeds, checkOthers }: Reader): Promise<void> {
  const label = "kubectl label node --all node.kubernetes.io/exclude-from-external-load-balancers"
  await type(`${label}=`)
  const ip = await type("kubectl get service far -o 'jsonpath={..ingress[0].ip}'")
  await pollUntil("waiting for the outage", 60_000, () => succeeds(cluster.layout.client, `! curl -m 3 ${ip}`), 500)
  await follow("guides/troubleshooting.md", /^helm/)
  await follow("guides/networks.md", /^helm/)
  await waitForSpeakers(cluster)
  await checkOthers()
  await type(`${label}-`)
  await type(
    readChanging("docs/guides/install.md")
      .find((one) => one.includes("rollback"))
      ?.replace("REVISION", "1") ?? "false",
  )
  await waitForSpeakers(cluster)
  await checkOthers()
}

/** Goes from Helm to the manifests and back. The Services must return with their addresses. */
async function checkReinstall({ cluster, directory, follow, type, succeeds, checkOthers }: Reader): Promise<void> {
  const waitForNoPods = () =>
    pollUntil(
      "waiting for the Pods to end",
      120_000,
      async () => (await cluster.kubectl(["-n", "metallb-system", "get", "pods", "-o", "name"])) === "",
      1_000,
    )
  const expectAnswer = (ip: string) =>
    pollUntil(`waiting for ${ip}`, 90_000, () => succeeds(cluster.layout.client, `curl -f -m 3 ${ip}`), 500)
  await follow("guides/install.md", /^helm uninstall/)
  await waitForNoPods()
  if (release.repository === undefined) await follow("guides/install.md", /apply -k/)
  else {
    // The published page names only the release's manifests, which do not exist yet.
    const apply = readChanging("docs/guides/install.md").find((command) => command.includes(release.files))
    assert(apply, "guides/install.md does not apply the release's manifests")
    fs.writeFileSync(`${directory}/troupe-${release.version}.yaml`, renderManifests(process.cwd()))
    await type(apply.replace(release.files, ""))
  }
  await type("kubectl -n metallb-system rollout status daemonset/speaker")
  await checkOthers()
  await follow("guides/install.md", /^kubectl.* delete (daemonset|validating)/)
  await waitForNoPods()
  await installTroupe(cluster, "--take-ownership")
  await checkOthers()

  // The first pools of a newcomer overlap those of the other checks.
  await type("kubectl delete services --field-selector spec.type=LoadBalancer")
  await type("kubectl -n metallb-system delete l2advertisements,bgpadvertisements,ipaddresspools --all")
  await follow("guides/layer2.md", /create deployment/)
  await type("kubectl delete deployment web")
  await follow("../examples/README.md", /create deployment/)
  // The nodes cannot pull nginx.
  await cluster.kubectl(["replace", "--filename=-"], { input: JSON.stringify(buildDemoDeployment(1, { name: "web" })) })
  fs.copyFileSync("examples/layer2.yaml", `${directory}/layer2.yaml`)
  await follow("../examples/README.md", /apply/)
  await expectAnswer("192.0.2.240")
  const notes = await type(
    "helm install notes deploy/chart -n metallb-system --dry-run=client --take-ownership | sed -n '/^NOTES:/,$p'",
  )
  await type(/^kubectl apply [^]*?^END$/m.exec(notes)?.[0] ?? "false")
  await type("kubectl expose deployment web --type=LoadBalancer --port=80 --load-balancer-ip=192.0.2.50")
  await expectAnswer("192.0.2.50")
}

const checks = [
  checkSecondNetwork,
  checkPodSecurity,
  checkDebugShell,
  checkMaintenance,
  checkUpgrades,
  checkKeyRotation,
  checkStoppedProxy,
  checkStoppedKubelet,
  checkReinstall,
]
const selected = process.argv.slice(2)
const cluster = await startCluster({ name: `advice${process.pid}`, nodes: 2, onProgress: console.log })
try {
  await installTroupe(cluster)
  await configureCluster(cluster)
  await cluster.apply([buildDemoDeployment(2)])
  const services = [await addClusterService(cluster, "web"), await addClusterService(cluster, "far", "routed")]
  const reader = await createReader(
    cluster,
    services.map(({ ipv4 }) => ipv4),
  )
  await reader.checkOthers()
  for (const check of checks.filter(({ name }) => selected.length === 0 || selected.includes(name)))
    await check(reader).then(
      () => console.log(`${check.name} passed`),
      (error) => {
        console.error(`${check.name} failed`, error)
        process.exitCode = 1
      },
    )
} finally {
  await cluster.stop()
}
