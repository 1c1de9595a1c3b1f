import fs from "node:fs"
import path from "node:path"
import { type TestLabHost, getKubeconfigPath } from "../lab/layout.ts"
import type { ProcessSupervisor, SupervisedProgram } from "../lab/processes.ts"
import {
  apiServerAdminUser,
  buildApiServerArguments,
  writeApiServerCredentials,
  writeKubeconfig,
} from "./programs/api-server.ts"
import { getDevClusterBinaryPath } from "./programs/build.ts"
import type { DevClusterTopology, DevClusterNode } from "./layout.ts"
import { wrapCommandToDieWithParent } from "./process.ts"
import {
  apiServerPort,
  buildEtcdArguments,
  routeKubernetesApiTrafficToReplica,
  writeSharedApiServerCertificate,
} from "./stacked.ts"

const proxyUser = "system:kube-proxy"
const managerUser = "system:kube-controller-manager"
const schedulerUser = "system:kube-scheduler"
const getNodeUser = (node: DevClusterNode): string => `system:node:${node.name}`

export interface KubernetesControlPlane {
  /** Where the API server listens, as seen from the hosts of the cluster. */
  readonly server: { readonly host: string; readonly port: number }
  /**
   * Returns the control plane programs that run on a host. If the control plane runs on the nodes (stacked topology), each name
   * starts with the node's name, as in `node-1-etcd`.
   */
  listPrograms(host: string): readonly SupervisedProgram[]
  /** Writes the kubeconfigs of a node. The node waits for these files before it starts its kubelet and kube-proxy. */
  writeNodeKubeconfigs(node: DevClusterNode): void
  /** Starts kube-controller-manager and kube-scheduler. Call it when the API server is ready. */
  startControllers(): void
}

/**
 * Starts etcd and the API server on the control-plane host or, if `isReplicatedOnNodes`, on each of the first three nodes.
 * Programs outside the cluster's network namespaces reach the API server at `localPort`.
 */
export async function startControlPlane(
  cluster: DevClusterTopology,
  processes: ProcessSupervisor,
  localPort: number,
  isReplicatedOnNodes: boolean,
): Promise<KubernetesControlPlane> {
  const { address } = cluster.controlPlane
  const hosts: readonly TestLabHost[] = isReplicatedOnNodes ? cluster.nodes.slice(0, 3) : [cluster.controlPlane]
  const directory = `${cluster.directory}/control-plane`
  const authority = `${directory}/certificates/apiserver.crt`
  fs.mkdirSync(directory)
  const tokens = writeApiServerCredentials(directory, [
    apiServerAdminUser,
    ...[managerUser, schedulerUser, proxyUser].map((name) => ({ name })),
    ...cluster.nodes.map((node) => ({ name: getNodeUser(node), group: "system:nodes" })),
  ])
  const writeUserKubeconfig = (file: string, user: string, server = `https://${address}:${apiServerPort}`): string => {
    writeKubeconfig(file, server, authority, tokens.get(user) ?? "")
    return `--kubeconfig=${file}`
  }
  // Use `localhost`, because the API server's self-signed certificate is not valid for 127.0.0.1.
  writeUserKubeconfig(getKubeconfigPath(cluster), apiServerAdminUser.name, `https://localhost:${localPort}`)

  if (isReplicatedOnNodes) {
    await writeSharedApiServerCertificate(`${directory}/certificates`, [cluster.controlPlane, ...hosts])
    for (const [i, host] of [...cluster.nodes, cluster.controlPlane].entries())
      await routeKubernetesApiTrafficToReplica(cluster, host, hosts[i % hosts.length] ?? host)
  }

  const binaries = path.dirname(await getDevClusterBinaryPath("kube-apiserver"))
  const defineProgram = (host: TestLabHost, name: string, args: readonly string[]): SupervisedProgram => {
    // An API server derives the name of its Lease from the host name, so each API server needs a different host name.
    const withHostName = ["--uts", "sh", "-c", 'hostname "$0" && exec "$@"', host.name]
    const command = wrapCommandToDieWithParent("unshare", [
      ...withHostName,
      name === "etcd" ? name : `${binaries}/${name}`,
      ...args,
    ])
    return { name: isReplicatedOnNodes ? `${host.name}-${name}` : name, namespace: host.namespace, ...command }
  }
  const defineServers = (host: TestLabHost) => [
    defineProgram(host, "etcd", [
      `--data-dir=${directory}/etcd-${host.name}`,
      "--unsafe-no-fsync",
      ...(isReplicatedOnNodes ? buildEtcdArguments(host, hosts) : []),
    ]),
    defineProgram(host, "kube-apiserver", [
      "--etcd-servers=http://127.0.0.1:2379",
      "--bind-address=0.0.0.0",
      `--advertise-address=${host.address}`,
      `--secure-port=${apiServerPort}`,
      "--authorization-mode=Node,RBAC",
      "--allow-privileged",
      // Make the API server connect to webhook Pods directly, because the control-plane host has no kube-proxy.
      "--enable-aggregator-routing",
      // There is no DNS for the names of nodes: `kubectl logs` and `exec` need their addresses.
      "--kubelet-preferred-address-types=InternalIP",
      ...buildApiServerArguments(directory),
    ]),
  ]
  const commonArguments = [`--leader-elect=${isReplicatedOnNodes}`, "--secure-port=0"]
  const asManager = writeUserKubeconfig(`${directory}/controller-manager.kubeconfig`, managerUser)
  const asScheduler = writeUserKubeconfig(`${directory}/scheduler.kubeconfig`, schedulerUser)
  const defineControllers = (host: TestLabHost) => [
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
    server: { host: address, port: apiServerPort },
    listPrograms: (name) =>
      hosts
        .filter((host) => host.name === name)
        .flatMap((host) => [...defineServers(host), ...defineControllers(host)]),
    writeNodeKubeconfigs(node) {
      writeUserKubeconfig(`${cluster.directory}/${node.name}/kube-proxy.kubeconfig`, proxyUser)
      writeUserKubeconfig(`${cluster.directory}/${node.name}/kubeconfig`, getNodeUser(node))
    },
    startControllers() {
      for (const controller of hosts.flatMap(defineControllers)) processes.start(controller)
    },
  }
}

/** Lets kube-proxies read Services and their endpoints. */
export const kubeProxyRoleBinding = {
  apiVersion: "rbac.authorization.k8s.io/v1",
  kind: "ClusterRoleBinding",
  metadata: { name: "kube-proxy" },
  roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "system:node-proxier" },
  subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: proxyUser }],
}
