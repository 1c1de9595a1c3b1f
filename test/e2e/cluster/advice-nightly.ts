// Follows the advice that needs kubelets or kube-proxy, as it is printed.
import { pollUntil } from "../../../command/lab/wait.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import {
  addClusterService,
  buildDemoDeployment,
  configureCluster,
  installTroupe,
  waitForSpeakers,
} from "../../dev-cluster/troupe.ts"
import { findChanging } from "../../support/changing-commands.ts"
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
  for (const check of [checkSecondNetwork, checkPodSecurity, checkKeyRotation])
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
