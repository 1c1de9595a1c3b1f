import { fork } from "node:child_process"
import { once } from "node:events"
import { fileURLToPath } from "node:url"
import type { LabObject } from "../../lab/kube.ts"
import type { DevCluster } from "./cluster.ts"
import { waitForService } from "./demo.ts"
import type { DownloadCounts } from "./downloads.ts"
import { addClusterService } from "./troupe.ts"

/** The workloads in which an ingress controller usually runs. */
export const shapes = {
  one: { kind: "Deployment", replicas: 1 },
  two: { kind: "Deployment", replicas: 2 },
  each: { kind: "DaemonSet" },
} as const
export type Shape = keyof typeof shapes

/** The file `download` takes 10 s. */
const script = `cd /tmp; echo $NODE >index.html; /usr/bin/truncate --size 160k download
echo 'daemon off; pid pid; events {} http { access_log off; root .; keepalive_requests 10000;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  server { listen [::]:80 ipv6only=off; location /download { limit_rate 16k; output_buffers 1 8k; } } }' >nginx.conf
exec /usr/sbin/nginx -p /tmp -c nginx.conf -e stderr`

/**
 * Returns this machine's nginx as a workload. It stops as with the chart of ingress-nginx: it closes its port at once, and
 * finishes the requests that it has begun. Its readiness probe has that chart's period.
 */
function buildIngress(shape: Shape): LabObject {
  const { kind, ...size } = shapes[shape]
  const labels = { app: `ingress-${shape}` }
  const apart = { topologyKey: "kubernetes.io/hostname", labelSelector: { matchLabels: labels } }
  const container = {
    name: "nginx",
    image: "troupe.invalid/pause:1",
    command: ["/usr/bin/dash", "-c", script],
    env: [{ name: "NODE", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } }],
    resources: { requests: { cpu: "100m" } },
    volumeMounts: [
      { name: "usr", mountPath: "/usr" },
      ...["lib", "lib64"].map((subPath) => ({ name: "usr", mountPath: `/${subPath}`, subPath })),
      { name: "tmp", mountPath: "/tmp" },
    ],
    lifecycle: { preStop: { exec: { command: ["/usr/bin/dash", "-c", "kill -QUIT 1; /usr/bin/sleep 300"] } } },
    startupProbe: { tcpSocket: { port: 80 }, periodSeconds: 1, failureThreshold: 60 },
    readinessProbe: { httpGet: { port: 80 }, periodSeconds: 10 },
  }

  const spec = {
    terminationGracePeriodSeconds: 300,
    securityContext: { runAsUser: 65534, sysctls: [{ name: "net.ipv4.ip_unprivileged_port_start", value: "0" }] },
    // A new Pod prefers a free node, so that the address has to move.
    affinity: {
      podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm: apart }] },
    },
    volumes: [
      { name: "usr", hostPath: { path: "/usr" } },
      { name: "tmp", emptyDir: {} },
    ],
    containers: [container],
  }

  return {
    apiVersion: "apps/v1",
    kind,
    metadata: { name: labels.app, namespace: "default" },
    spec: { ...size, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  }
}

const getWorkload = (shape: Shape) => `${shapes[shape].kind}/ingress-${shape}`
const waitForPods = (cluster: DevCluster, shape: Shape) =>
  cluster.kubectl(["rollout", "status", getWorkload(shape)], { timeoutMs: 300_000 })

/** Starts nginx behind two Services with policy Local. Returns its addresses for layer 2, layer 2 with IPv6, and BGP. */
export async function addIngress(cluster: DevCluster, shape: Shape): Promise<readonly string[]> {
  await cluster.apply([buildIngress(shape)])
  // If the Services were patched later, the demo's Pods would answer until each kube-proxy has caught up.
  const spec = { selector: { app: `ingress-${shape}` }, externalTrafficPolicy: "Local" } as const
  const web = await addClusterService(cluster, `${shape}-web`, undefined, spec)
  const shop = await addClusterService(cluster, `${shape}-shop`, "routed", spec)
  await waitForPods(cluster, shape)
  const ips = [web.ipv4, web.ipv6, shop.ipv4]
  for (const ip of ips) await waitForService(cluster, ip)
  return ips
}

/** Replaces all Pods, and waits until the old ones are gone. */
export async function rollOutIngress(cluster: DevCluster, shape: Shape): Promise<void> {
  const old = await cluster.kubectl(["get", "pods", `--selector=app=ingress-${shape}`, "--output=name"])
  await cluster.kubectl(["rollout", "restart", getWorkload(shape)])
  await waitForPods(cluster, shape)
  await cluster.kubectl(["wait", "--for=delete", "--timeout=300s", ...old.trim().split("\n")], { timeoutMs: 310_000 })
}

/** Keeps five downloads open to each address. The result starts no further ones, and waits for the last. */
export async function startDownloads(
  { layout }: DevCluster,
  ips: readonly string[],
): Promise<() => Promise<readonly DownloadCounts[]>> {
  const child = fork(fileURLToPath(new URL("downloads.ts", import.meta.url)), ips, {
    execPath: "ip",
    execArgv: ["netns", "exec", layout.client.namespace, process.execPath],
  })
  await once(child, "message")
  return async () => {
    child.send("stop")
    const [counts] = await once(child, "message")
    child.disconnect()
    return counts as readonly DownloadCounts[]
  }
}
