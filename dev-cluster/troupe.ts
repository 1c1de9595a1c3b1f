import { fileURLToPath } from "node:url"
import { imageName } from "../deploy/image/image.ts"
import { configuration, service, systemNamespace } from "../lab/objects.ts"
import { serviceIps } from "../lab/observe.ts"
import { until } from "../lab/wait.ts"
import type { KubeObject } from "../lab/kube.ts"
import type { Administrator } from "./administrator.ts"
import type { DevCluster } from "./cluster.ts"

const chart = fileURLToPath(new URL("../deploy/chart", import.meta.url))
const release = "metallb"
/** The speakers' DaemonSet, as a kubectl argument. */
export const speakers = `daemonset/${release}-speaker`
const inSystem = ["--namespace", systemNamespace]
const rolloutMs = 180_000

/** Installs Troupe as a user does, and waits until it is ready. */
export async function installTroupe(cluster: Administrator, ...options: readonly string[]): Promise<void> {
  await cluster.helm(
    ["upgrade", "--install", release, chart, ...inSystem, "--create-namespace", "--wait", ...options],
    { timeoutMs: rolloutMs },
  )
  // Helm does not wait for the last speaker, because a rolling update allows one to be unavailable.
  await speakersReady(cluster)
}

/** Replaces the speakers one after the other, and waits for the last. */
export async function restartSpeakers(cluster: Administrator): Promise<void> {
  await cluster.kubectl([...inSystem, "rollout", "restart", speakers])
  await speakersReady(cluster)
}

/** Waits until the rollout of the speakers is complete. */
export async function speakersReady(cluster: Administrator): Promise<void> {
  await cluster.kubectl([...inSystem, "rollout", "status", speakers], { timeoutMs: rolloutMs })
}

/** Runs `troupe` in a speaker's Pod, and returns its output. */
export const troupeIn = (cluster: Administrator, ...args: readonly string[]): Promise<string> =>
  cluster.kubectl([...inSystem, "exec", speakers, "--", "/troupe", ...args])

/** Applies the lab's pools, advertisements and BGP peer. */
export async function configure(cluster: DevCluster): Promise<void> {
  await cluster.apply(configuration(cluster.layout))
}

/** Returns a Deployment of web servers, one per node, that respond with their node's name. */
export function application(replicas: number): KubeObject {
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
              image: imageName(),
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

/** Creates a dual-stack Service for the application and waits for its addresses. */
export async function addService(
  cluster: DevCluster,
  name: string,
  pool?: string,
): Promise<{ ipv4: string; ipv6: string }> {
  await cluster.apply([service(name, pool, true)])
  return until(`two addresses for Service ${name}`, 30_000, async () => {
    const found = JSON.parse(await cluster.kubectl(["get", "service", name, "--output=json"])) as KubeObject
    const [ipv4, ipv6] = serviceIps(found)
    return ipv4 !== undefined && ipv6 !== undefined && { ipv4, ipv6 }
  })
}
