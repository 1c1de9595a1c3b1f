import fs from "node:fs"
import { kubeconfigPath } from "../lab/layout.ts"
import type { ProcessTable } from "../lab/processes.ts"
import { administrator, serverArguments, writeCredentials, writeKubeconfig } from "./programs/api-server.ts"
import { program } from "./programs/build.ts"
import type { ClusterLayout, NodeHost } from "./layout.ts"
import { endsWithUs } from "./process.ts"

const port = 6443
const proxyUser = "system:kube-proxy"
const managerUser = "system:kube-controller-manager"
const schedulerUser = "system:kube-scheduler"
const nodeUser = (node: NodeHost): string => `system:node:${node.name}`

export interface ControlPlane {
  /** Where the API server listens, as seen from the hosts of the cluster. */
  readonly server: { readonly host: string; readonly port: number }
  /** Kubeconfigs for the programs of a node; they begin to work when the API server is ready. */
  writeNodeKubeconfigs(node: NodeHost): void
  /** Starts what works by the API: only when the API server is ready. */
  startControllers(): Promise<void>
}

/** etcd and the API server, in a namespace of their own. `port` is where the machine's own programs reach the API server. */
export async function startControlPlane(
  cluster: ClusterLayout,
  processes: ProcessTable,
  localPort: number,
): Promise<ControlPlane> {
  const { namespace, address } = cluster.controlPlane
  const directory = `${cluster.directory}/control-plane`
  const authority = `${directory}/certificates/apiserver.crt`
  fs.mkdirSync(directory)
  const tokens = writeCredentials(directory, [
    administrator,
    ...[managerUser, schedulerUser, proxyUser].map((name) => ({ name })),
    ...cluster.nodes.map((node) => ({ name: nodeUser(node), group: "system:nodes" })),
  ])
  const kubeconfig = (file: string, user: string, server = `https://${address}:${port}`): string => {
    writeKubeconfig(file, server, authority, tokens.get(user) ?? "")
    return `--kubeconfig=${file}`
  }
  // The certificate that the API server makes for itself names `localhost`, and not 127.0.0.1.
  kubeconfig(kubeconfigPath(cluster), administrator.name, `https://localhost:${localPort}`)

  const start = (name: string, command: string, args: readonly string[]) =>
    processes.start({ name, namespace, ...endsWithUs(command, args) })
  start("etcd", "etcd", [`--data-dir=${directory}/etcd`, "--unsafe-no-fsync"])
  start("kube-apiserver", await program("kube-apiserver"), [
    "--etcd-servers=http://127.0.0.1:2379",
    "--bind-address=0.0.0.0",
    `--advertise-address=${address}`,
    `--secure-port=${port}`,
    "--authorization-mode=Node,RBAC",
    "--allow-privileged",
    // Webhooks are called by the address of their Pod: there is no kube-proxy on this host.
    "--enable-aggregator-routing",
    // There is no DNS for the names of nodes: `kubectl logs` and `exec` need their addresses.
    "--kubelet-preferred-address-types=InternalIP",
    ...serverArguments(directory),
  ])
  return {
    server: { host: address, port },
    writeNodeKubeconfigs(node) {
      kubeconfig(`${cluster.directory}/${node.name}/kube-proxy.kubeconfig`, proxyUser)
      kubeconfig(`${cluster.directory}/${node.name}/kubeconfig`, nodeUser(node))
    },
    async startControllers() {
      start("kube-controller-manager", await program("kube-controller-manager"), [
        kubeconfig(`${directory}/controller-manager.kubeconfig`, managerUser),
        "--leader-elect=false",
        "--use-service-account-credentials",
        `--service-account-private-key-file=${directory}/service-account.key`,
        `--root-ca-file=${authority}`,
        "--bind-address=127.0.0.1",
      ])
      start("kube-scheduler", await program("kube-scheduler"), [
        kubeconfig(`${directory}/scheduler.kubeconfig`, schedulerUser),
        "--leader-elect=false",
        "--bind-address=127.0.0.1",
      ])
    },
  }
}

/** Lets kube-proxies read Services and their endpoints. */
export const proxyBinding = {
  apiVersion: "rbac.authorization.k8s.io/v1",
  kind: "ClusterRoleBinding",
  metadata: { name: "kube-proxy" },
  roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "system:node-proxier" },
  subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: proxyUser }],
}
