import fs from "node:fs"
import path from "node:path"
import { type Host, getKubeconfigPath } from "../../lab/layout.ts"
import type { ProcessSupervisor, Program } from "../../lab/processes.ts"
import { adminUser, buildServerArguments, writeCredentials, writeKubeconfig } from "./programs/api-server.ts"
import { getProgramPath } from "./programs/build.ts"
import { type ClusterLayout, listAddresses, type NodeHost } from "./layout.ts"
import { createAuthority, issueCertificate } from "./openssl.ts"
import { withParentDeathSignal } from "./process.ts"
import { apiPort, buildEtcdArguments, routeApiTraffic, runShellOnHost } from "./stacked.ts"
import type { ObjectOf } from "../../kubernetes/objects.ts"

const proxyUser = "system:kube-proxy"
const managerUser = "system:kube-controller-manager"
const schedulerUser = "system:kube-scheduler"
const getNodeUser = (node: NodeHost): string => `system:node:${node.name}`

export interface ControlPlane {
  /** Where the API server listens, as seen from the hosts of the cluster. */
  readonly server: { readonly host: string; readonly port: number }
  /**
   * Returns the control plane programs that run on a host. If the control plane runs on the nodes (stacked topology), each name
   * starts with the node's name, as in `node-1-etcd`.
   */
  listPrograms(host: string): readonly Program[]
  /** Writes the kubeconfigs of a node. The node waits for these files before it starts its kubelet and kube-proxy. */
  writeNodeKubeconfigs(node: NodeHost): void
  /** Starts kube-controller-manager and kube-scheduler. Call it when the API server is ready. */
  startControllers(): void
}

/**
 * Starts etcd and the API server on the control-plane host or, if `isStacked`, on each of the first three nodes.
 * Programs outside the cluster's network namespaces reach the API server at `localPort`.
 */
export async function startControlPlane(
  cluster: ClusterLayout,
  processes: ProcessSupervisor,
  localPort: number,
  isStacked: boolean,
  serverArguments: readonly string[] = [],
): Promise<ControlPlane> {
  const [address] = listAddresses(cluster, cluster.controlPlane)
  const url = `https://${cluster.isIpv6Only ? `[${address}]` : address}:${apiPort}`
  const hosts: readonly Host[] = isStacked ? cluster.nodes.slice(0, 3) : [cluster.controlPlane]
  const directory = `${cluster.directory}/control-plane`
  fs.mkdirSync(directory)
  const authority = writeCertificates(cluster, `${directory}/certificates`, isStacked ? hosts : [])
  const tokens = writeCredentials(directory, [
    adminUser,
    ...[managerUser, schedulerUser, proxyUser].map((name) => ({ name })),
    ...cluster.nodes.map((node) => ({ name: getNodeUser(node), group: "system:nodes" })),
  ])
  const writeUserKubeconfig = (file: string, user: string, server = url): string => {
    writeKubeconfig(file, server, authority, tokens.get(user) ?? "")
    return `--kubeconfig=${file}`
  }
  // Use `localhost`, because the API server's self-signed certificate is not valid for 127.0.0.1.
  writeUserKubeconfig(getKubeconfigPath(cluster), adminUser.name, `https://localhost:${localPort}`)

  const [shared] = cluster.apiAddresses
  const [sharedUrl, ownUrl] = shared ? [`https://${shared}:${apiPort}`, `https://localhost:${apiPort}`] : [url, url]
  if (isStacked) {
    for (const [i, host] of [...(shared ? [] : cluster.nodes), cluster.controlPlane].entries())
      await routeApiTraffic(cluster, host, hosts[i % hosts.length] ?? host)
  }
  if (shared && hosts[0]) await runShellOnHost(hosts[0], `ip address add ${shared}/32 dev eth0`)

  const binaries = path.dirname(await getProgramPath("kube-apiserver"))

  const defineProgram = (host: Host, name: string, args: readonly string[]): Program => {
    // An API server derives the name of its Lease from the host name, so each API server needs a different host name.
    const withHostName = ["--uts", "sh", "-c", 'hostname "$0" && exec "$@"', host.name]
    const command = withParentDeathSignal("unshare", [
      ...withHostName,
      name === "etcd" ? name : `${binaries}/${name}`,
      ...args,
    ])
    return { name: isStacked ? `${host.name}-${name}` : name, namespace: host.namespace, ...command }
  }

  const defineServers = (host: Host) => [
    defineProgram(host, "etcd", [
      `--data-dir=${directory}/etcd-${host.name}`,
      "--unsafe-no-fsync",
      ...(isStacked ? buildEtcdArguments(host, hosts) : []),
    ]),
    defineProgram(host, "kube-apiserver", [
      "--etcd-servers=http://127.0.0.1:2379",
      "--bind-address=0.0.0.0",
      `--advertise-address=${listAddresses(cluster, host)[0]}`,
      `--secure-port=${apiPort}`,
      "--authorization-mode=Node,RBAC",
      "--allow-privileged",
      // Make the API server connect to webhook Pods directly, because the control-plane host has no kube-proxy.
      "--enable-aggregator-routing",
      // There is no DNS for the names of nodes: `kubectl logs` and `exec` need their addresses.
      "--kubelet-preferred-address-types=InternalIP",
      ...buildServerArguments(directory, cluster.isIpv6Only),
      ...serverArguments,
    ]),
  ]

  const commonArguments = [`--leader-elect=${isStacked}`, "--secure-port=0"]
  const asManager = writeUserKubeconfig(`${directory}/controller-manager.kubeconfig`, managerUser, ownUrl)
  const asScheduler = writeUserKubeconfig(`${directory}/scheduler.kubeconfig`, schedulerUser, ownUrl)
  const defineControllers = (host: Host) => [
    defineProgram(host, "kube-controller-manager", [
      asManager,
      "--use-service-account-credentials",
      `--service-account-private-key-file=${directory}/service-account.key`,
      `--root-ca-file=${authority}`,
      ...commonArguments,
    ]),
    defineProgram(host, "kube-scheduler", [asScheduler, ...commonArguments]),
  ]

  for (const server of hosts.flatMap(defineServers)) processes.start(server)
  return {
    server: { host: address, port: apiPort },
    listPrograms: (name) =>
      hosts
        .filter((host) => host.name === name)
        .flatMap((host) => [...defineServers(host), ...defineControllers(host)]),
    writeNodeKubeconfigs(node) {
      writeUserKubeconfig(`${cluster.directory}/${node.name}/kube-proxy.kubeconfig`, proxyUser, sharedUrl)
      const server = hosts.includes(node) ? ownUrl : sharedUrl
      writeUserKubeconfig(`${cluster.directory}/${node.name}/kubeconfig`, getNodeUser(node), server)
    },
    startControllers() {
      for (const controller of hosts.flatMap(defineControllers)) processes.start(controller)
    },
  }
}

/**
 * Prepares the API servers' `--cert-dir`, and returns the file that clients trust. A single dual-stack server signs its own
 * certificate. Otherwise the cluster's CA is an intermediate, and the file lacks the root.
 */
function writeCertificates(cluster: ClusterLayout, directory: string, stacked: readonly Host[]): string {
  if (stacked.length === 0 && !cluster.isIpv6Only) return `${directory}/apiserver.crt`
  fs.mkdirSync(directory)
  const authority = createAuthority(directory, "kubernetes", { issuer: createAuthority(directory, "company") })
  const hosts = [cluster.controlPlane, ...stacked].flatMap((host) => listAddresses(cluster, host))
  issueCertificate(directory, "apiserver", {
    issuer: authority,
    hosts: ["localhost", "10.96.0.1", "fd00:10:96::1", ...hosts, ...cluster.apiAddresses],
  })
  return authority.certFile
}

/** Lets kube-proxies read Services and their endpoints. */
export const kubeProxyRoleBinding: ObjectOf<"ClusterRoleBinding"> = {
  apiVersion: "rbac.authorization.k8s.io/v1",
  kind: "ClusterRoleBinding",
  metadata: { name: "kube-proxy" },
  roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "system:node-proxier" },
  subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: proxyUser }],
}
