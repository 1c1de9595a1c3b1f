import { fileURLToPath } from "node:url"
import { getImageName } from "../../deploy/image/image.ts"
import { buildLabConfiguration, buildService, systemNamespace } from "../../lab/objects.ts"
import { getServiceIps } from "../../lab/observe.ts"
import { pollUntil } from "../../lab/wait.ts"
import type { LabObject } from "../../lab/kube.ts"
import type { AdminClient } from "./administrator.ts"
import type { DevCluster } from "./cluster.ts"
import type { DualStackAddresses } from "../../lab/actions.ts"
import type { ObjectOf, Service } from "../../kubernetes/objects.ts"

const chart = fileURLToPath(new URL("../../deploy/chart", import.meta.url))
const release = "metallb"
/** The speakers' DaemonSet, as a kubectl argument. */
export const speakerDaemonSet = `daemonset/${release}-speaker`
const inSystem = ["--namespace", systemNamespace]
const rolloutMs = 180_000

/** Installs Troupe as a user does, and waits until it is ready. */
export async function installTroupe(cluster: AdminClient, ...options: readonly string[]): Promise<void> {
  await cluster.helm(
    ["upgrade", "--install", release, chart, ...inSystem, "--create-namespace", "--wait", ...options],
    { timeoutMs: rolloutMs },
  )
  // Helm may return before the last speaker is ready, because a rolling update allows one unavailable Pod.
  await waitForSpeakers(cluster)
}

/** Replaces the speakers one after the other, and waits for the last. */
export async function restartSpeakers(cluster: AdminClient): Promise<void> {
  await cluster.kubectl([...inSystem, "rollout", "restart", speakerDaemonSet])
  await waitForSpeakers(cluster)
}

/** Waits until the rollout of the speakers is complete. */
export async function waitForSpeakers(cluster: AdminClient): Promise<void> {
  await cluster.kubectl([...inSystem, "rollout", "status", speakerDaemonSet], { timeoutMs: rolloutMs })
}

/** Runs `troupe` in a speaker's Pod, and returns its output. */
export const runTroupe = (cluster: AdminClient, ...args: readonly string[]): Promise<string> =>
  cluster.kubectl([...inSystem, "exec", speakerDaemonSet, "--", "/troupe", ...args])

/** Applies the demo address pools, advertisements and BGP peer to the development cluster. */
export async function configureCluster(
  cluster: DevCluster,
  { gracefulRestart = true, hasRouter = true } = {},
): Promise<void> {
  await cluster.apply(buildLabConfiguration(cluster.layout, hasRouter, gracefulRestart))
}

/** It answers on UDP too. After SIGTERM it closes each connection with its next response, as web servers do. */
const demoServer = `let isStopping = false
process.on("SIGTERM", () => (isStopping = true))
require("node:http").createServer((_, answer) => {
  if (isStopping) answer.setHeader("Connection", "close")
  answer.end(process.env.NODE)
}).listen(80, "::")
const udp = require("node:dgram").createSocket("udp6")
udp.on("message", (_, { port, address }) => udp.send(process.env.NODE, port, address)).bind(80)`

/** Returns a Deployment of web servers, one per node, that respond with their node's name. With `movesPods`, a rollout prefers free nodes. */
export function buildDemoDeployment(
  replicas: number,
  { name = "hello", graceSeconds = 1, movesPods = false, server = demoServer } = {},
): LabObject {
  const labels = { app: name }
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, namespace: "default" },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          terminationGracePeriodSeconds: graceSeconds,
          topologySpreadConstraints: [
            {
              maxSkew: 1,
              topologyKey: "kubernetes.io/hostname",
              whenUnsatisfiable: "DoNotSchedule",
              labelSelector: { matchLabels: labels },
              // The old Pods count during a rollout, which can then leave a node without a Pod.
              ...(!movesPods && { matchLabelKeys: ["pod-template-hash"] }),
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
              command: ["/bin/node", "--eval", server],
              env: [{ name: "NODE", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } }],
              // Without a request, a starting speaker on a busy machine starves the server for seconds.
              resources: { requests: { cpu: "200m" } },
              readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1 },
            },
          ],
        },
      },
    },
  } satisfies ObjectOf<"Deployment">
}

/** Creates a dual-stack LoadBalancer Service for the demo web servers, and waits until it has both addresses. */
export async function addClusterService(
  cluster: DevCluster,
  name: string,
  pool?: string,
  spec?: Service["spec"],
): Promise<DualStackAddresses> {
  const service = buildService(name, pool, true)
  await cluster.apply([{ ...service, spec: { ...(service as Service).spec, ...spec } }])
  return pollUntil(`waiting for an IPv4 and an IPv6 address for Service ${name}`, 30_000, async () => {
    const found = JSON.parse(await cluster.kubectl(["get", "service", name, "--output=json"])) as Service
    const [ipv4, ipv6] = getServiceIps(found)
    return ipv4 !== undefined && ipv6 !== undefined && { ipv4, ipv6 }
  })
}
