import path from "node:path"
import { frrK8sPrograms } from "../../support/frr/frr-k8s/build.ts"
import type { AdminClient } from "../../dev-cluster/administrator.ts"
import { getFrrImage } from "../../dev-cluster/frr-image.ts"

export const frrK8sNamespace = "frr-k8s-system"

const daemonSet = "daemonset/frr-k8s"
const daemons = `bgpd=yes
bfdd=yes
vtysh_enable=yes
mgmtd_options="-P 0"
zebra_options="-P 0"
staticd_options="-P 0"
bgpd_options="-P 0 -p 0"
bfdd_options="-P 0"
`

/** Installs frr-k8s and FRR on every node from the machine's cache, and waits until they are ready. */
export async function installFrrK8s(cluster: AdminClient): Promise<void> {
  const programs = await frrK8sPrograms.directory()
  await cluster.kubectl(["apply", "--server-side", "--filename", path.join(programs, "definitions")])

  const image = { image: getFrrImage(), imagePullPolicy: "Never" }
  const metadata = { name: "frr-k8s", namespace: frrK8sNamespace }
  const labels = { app: "frr-k8s" }
  const shared = Object.entries({
    conf: "/etc/frr",
    sockets: "/var/run/frr",
    lib: "/var/lib/frr",
    tmp: "/var/tmp/frr",
    reloader: "/etc/frr_reloader",
  })
  const volumeMounts = [
    ...shared.map(([name, mountPath]) => ({ name, mountPath })),
    { name: "programs", mountPath: "/frr-k8s", readOnly: true },
  ]

  const field = (name: string, fieldPath: string) => ({ name, valueFrom: { fieldRef: { fieldPath } } })
  const env = [
    field("NODE_NAME", "spec.nodeName"),
    field("POD_NAME", "metadata.name"),
    { name: "FRR_CONFIG_FILE", value: "/etc/frr_reloader/frr.conf" },
    { name: "FRR_RELOADER_PID_FILE", value: "/etc/frr_reloader/reloader.pid" },
  ]

  const where = ["--node-name=$(NODE_NAME)", "--pod-name=$(POD_NAME)", `--namespace=${frrK8sNamespace}`]
  const ports = ["--metrics-bind-address=0", "--health-probe-bind-address=0"]
  const container = (name: string, command: readonly string[]) => ({ name, ...image, command, env, volumeMounts })
  const containers = [
    {
      ...container("frr", ["/sbin/tini", "--", "/usr/lib/frr/docker-start"]),
      securityContext: { capabilities: { add: ["NET_ADMIN", "NET_RAW", "SYS_ADMIN", "NET_BIND_SERVICE"] } },
      readinessProbe: { exec: { command: ["vtysh", "-d", "bgpd", "-c", "show version"] }, timeoutSeconds: 10 },
    },
    container("reloader", ["/frr-k8s/frr-reloader.sh"]),
    container("controller", ["/frr-k8s/frr-k8s-controller", ...where, ...ports]),
    container("status", ["/frr-k8s/status", ...where, "--poll-interval=1s"]),
  ]

  const startScript = `printf '%s' '${daemons}' >/etc/frr/daemons && echo 'service integrated-vtysh-config' >/etc/frr/vtysh.conf &&
echo 'log stdout informational' >/etc/frr/frr.conf && chown -R frr:frr /etc/frr`
  await cluster.apply([
    { apiVersion: "v1", kind: "Namespace", metadata: { name: frrK8sNamespace } },
    {
      apiVersion: "rbac.authorization.k8s.io/v1",
      kind: "ClusterRoleBinding",
      metadata: { name: "frr-k8s" },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "cluster-admin" },
      subjects: [{ kind: "ServiceAccount", name: "default", namespace: frrK8sNamespace }],
    },
    {
      apiVersion: "apps/v1",
      kind: "DaemonSet",
      metadata,
      spec: {
        selector: { matchLabels: labels },
        template: {
          metadata: { labels },
          spec: {
            hostNetwork: true,
            shareProcessNamespace: true,
            terminationGracePeriodSeconds: 1,
            initContainers: [container("files", ["/bin/sh", "-c", startScript])],
            containers,
            volumes: [
              ...shared.map(([name]) => ({ name, emptyDir: {} })),
              { name: "programs", hostPath: { path: programs } },
            ],
          },
        },
      },
    },
  ])

  const ready = ["--namespace", frrK8sNamespace, "rollout", "status", daemonSet, "--timeout=120s"]
  await cluster.kubectl(ready, { timeoutMs: 130_000 })
}
