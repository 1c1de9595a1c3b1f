import { fileURLToPath } from "node:url"
import { getImageName } from "../deploy/image/image.ts"
import { buildDemoPoolsAndBgpPeer, buildTestLabServiceManifest, testLabInstallNamespace } from "../lab/objects.ts"
import { getServiceIps } from "../lab/observe.ts"
import { pollUntil } from "../lab/wait.ts"
import type { KubernetesManifestJson } from "../lab/kube.ts"
import type { ClusterAdminClient } from "./administrator.ts"
import type { DevCluster } from "./cluster.ts"
import type { DualStackAddresses } from "../lab/actions.ts"

const chart = fileURLToPath(new URL("../deploy/chart", import.meta.url))
const release = "metallb"
/** The speakers' DaemonSet, as a kubectl argument. */
export const speakerDaemonSetRef = `daemonset/${release}-speaker`
const inSystem = ["--namespace", testLabInstallNamespace]
const rolloutMs = 180_000

/** Installs Troupe as a user does, and waits until it is ready. */
export async function installHelmChartAndWait(
  cluster: ClusterAdminClient,
  ...options: readonly string[]
): Promise<void> {
  await cluster.helm(
    ["upgrade", "--install", release, chart, ...inSystem, "--create-namespace", "--wait", ...options],
    { timeoutMs: rolloutMs },
  )
  // Helm may return before the last speaker is ready, because a rolling update allows one unavailable Pod.
  await waitForSpeakerRollout(cluster)
}

/** Replaces the speakers one after the other, and waits for the last. */
export async function restartSpeakers(cluster: ClusterAdminClient): Promise<void> {
  await cluster.kubectl([...inSystem, "rollout", "restart", speakerDaemonSetRef])
  await waitForSpeakerRollout(cluster)
}

/** Waits until the rollout of the speakers is complete. */
export async function waitForSpeakerRollout(cluster: ClusterAdminClient): Promise<void> {
  await cluster.kubectl([...inSystem, "rollout", "status", speakerDaemonSetRef], { timeoutMs: rolloutMs })
}

/** Runs `troupe` in a speaker's Pod, and returns its output. */
export const runCliInSpeakerPod = (cluster: ClusterAdminClient, ...args: readonly string[]): Promise<string> =>
  cluster.kubectl([...inSystem, "exec", speakerDaemonSetRef, "--", "/troupe", ...args])

/** Applies the demo address pools, advertisements and BGP peer to the development cluster. */
export async function applyDemoPoolsAndBgpPeer(cluster: DevCluster): Promise<void> {
  await cluster.apply(buildDemoPoolsAndBgpPeer(cluster.layout))
}

/** Returns a Deployment of web servers, one per node, that respond with their node's name. */
export function buildDemoDeployment(replicas: number): KubernetesManifestJson {
  const script = `require("node:http").createServer((_, answer) => answer.end(process.env.NODE)).listen(80, "::")`
  const labels = { app: "hello" }
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "hello", namespace: "default" },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          terminationGracePeriodSeconds: 1,
          topologySpreadConstraints: [
            {
              maxSkew: 1,
              topologyKey: "kubernetes.io/hostname",
              whenUnsatisfiable: "DoNotSchedule",
              labelSelector: { matchLabels: labels },
            },
          ],
          securityContext: {
            runAsUser: 65534,
            sysctls: [{ name: "net.ipv4.ip_unprivileged_port_start", value: "0" }],
          },
          containers: [
            {
              name: "hello",
              image: getImageName(),
              command: ["/bin/node", "--eval", script],
              env: [{ name: "NODE", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } }],
              readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1 },
            },
          ],
        },
      },
    },
  }
}

/** Creates a dual-stack LoadBalancer Service for the demo web servers, and waits until it has both addresses. */
export async function createDemoService(cluster: DevCluster, name: string, pool?: string): Promise<DualStackAddresses> {
  await cluster.apply([buildTestLabServiceManifest(name, pool, true)])
  return pollUntil(`waiting for an IPv4 and an IPv6 address for Service ${name}`, 30_000, async () => {
    const found = JSON.parse(await cluster.kubectl(["get", "service", name, "--output=json"])) as KubernetesManifestJson
    const [ipv4, ipv6] = getServiceIps(found)
    return ipv4 !== undefined && ipv6 !== undefined && { ipv4, ipv6 }
  })
}
