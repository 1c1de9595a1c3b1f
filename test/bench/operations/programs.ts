import fs from "node:fs"
import { fileURLToPath } from "node:url"
import { excludeLabel } from "../../../decisions/announcement/fitness.ts"
import { buildLayerTar } from "../../../deploy/image/layer.ts"
import { writeArchive } from "../../../deploy/image/oci.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { installTroupe, waitForSpeakers } from "../../dev-cluster/troupe.ts"
import { buildNamespace, systemNamespace } from "../../../lab/objects.ts"
import { buildTroupeCommand } from "../../../lab/processes.ts"
import { runProgram } from "../../../lab/run.ts"
import { frrK8sNamespace, installFrrK8s } from "../../e2e/cluster/frr-k8s.ts"

/** A load balancer under test. Its speakers are the DaemonSet `metallb-speaker`. */
export interface Balancer {
  install(cluster: DevCluster): Promise<void>
  /** Moves the addresses off a node before maintenance, or lets the node announce again. */
  drain(cluster: DevCluster, node: string, isDrained: boolean): Promise<unknown>
}

/** Troupe with the defaults of its chart, or without connection draining. */
export const troupe = (hasDraining: boolean): Balancer => ({
  install: (cluster) =>
    installTroupe(cluster, ...(hasDraining ? [] : ["--set=speaker.connectionDraining.enabled=false"])),
  async drain({ kubeconfig }, node, isDrained) {
    // The client never closes its connections, so with connection draining `--wait` would time out.
    const words = isDrained ? ["drain", node, ...(hasDraining ? [] : ["--wait"])] : ["undrain", node]
    const { command, args } = buildTroupeCommand(...words, `--kubeconfig=${kubeconfig}`)
    const { code, out, error } = await runProgram(command, args, { timeoutMs: 60_000 })
    if (code !== 0) throw new Error(`troupe ${words.join(" ")}: ${out}${error}`)
  },
})

/** MetalLB, by default with frr-k8s as it installs itself. `directory` holds the programs `controller` and `speaker`. */
export const metallb = (directory: string, backend: "frr-k8s" | "native" = "frr-k8s"): Balancer => ({
  async install(cluster) {
    await importImage(cluster, directory)
    await cluster.kubectl(["apply", "--filename", fileURLToPath(new URL("../../../deploy/crds", import.meta.url))])
    if (backend === "frr-k8s") await installFrrK8s(cluster)
    await cluster.apply(buildObjects(backend))
    await waitForSpeakers(cluster)
  },
  drain: (cluster, node, isDrained) => cluster.kubectl(["label", "node", node, excludeLabel + (isDrained ? "=" : "-")]),
})

const image = "metallb.invalid/metallb:1"

async function importImage(cluster: DevCluster, directory: string): Promise<void> {
  // A node imports this folder at each boot.
  const file = `${cluster.layout.directory}/images/metallb.tar`
  const copy = (from: string, path: string) => ({ path, content: fs.readFileSync(from), isExecutable: true })
  const libraries = (await runProgram("ldd", [`${directory}/speaker`])).out.match(/(?<=\s)\/\S+(?= \()/g) ?? []
  const tar = await buildLayerTar([
    ...["controller", "speaker"].map((name) => copy(`${directory}/${name}`, name)),
    ...libraries.map((library) => copy(library, library.slice(1))),
  ])
  const platform = { os: "linux", architecture: process.arch === "arm64" ? "arm64" : "amd64" } as const
  await writeArchive(file, image, [
    { platform, layers: [{ description: "MetalLB", tar }], entrypoint: ["/speaker"], environment: [] },
  ])
  for (const { name } of cluster.layout.nodes) {
    const { code, error } = await cluster.inNode(name, "ctr", ["--namespace=k8s.io", "images", "import", file])
    if (code !== 0) throw new Error(`${name} cannot import MetalLB's image: ${error}`)
  }
}

const field = (name: string, fieldPath: string) => ({ name, valueFrom: { fieldRef: { fieldPath } } })

function buildWorkload(kind: string, component: string, backend: string, pod: object, container: object) {
  const labels = { "app.kubernetes.io/name": "metallb", "app.kubernetes.io/component": component }
  const env = [
    field("METALLB_NODE_NAME", "spec.nodeName"),
    field("METALLB_POD_NAME", "metadata.name"),
    field("METALLB_ML_BIND_ADDR", "status.podIP"),
    { name: "METALLB_ML_BIND_PORT", value: "7946" },
    { name: "METALLB_ML_LABELS", value: "app.kubernetes.io/component=speaker" },
    { name: "METALLB_BGP_TYPE", value: backend },
  ]
  const containers = [{ name: component, image, command: [`/${component}`], env, ...container }]
  return {
    apiVersion: "apps/v1",
    kind,
    metadata: { name: `metallb-${component}`, namespace: systemNamespace },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { terminationGracePeriodSeconds: 0, containers, ...pod } },
    },
  }
}

/** The grace period and the readiness probe, which set the pace of an upgrade, are those of MetalLB's chart. */
const buildObjects = (backend: string) => [
  buildNamespace(systemNamespace),
  {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "ClusterRoleBinding",
    metadata: { name: "metallb" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "cluster-admin" },
    subjects: [{ kind: "ServiceAccount", name: "default", namespace: systemNamespace }],
  },
  buildWorkload("Deployment", "controller", backend, {}, { args: ["--webhook-mode=disabled"] }),
  buildWorkload(
    "DaemonSet",
    "speaker",
    backend,
    { hostNetwork: true },
    {
      args: [`--frrk8s-namespace=${frrK8sNamespace}`],
      readinessProbe: {
        httpGet: { host: "127.0.0.1", port: 17472, path: "/readyz" },
        initialDelaySeconds: 10,
        periodSeconds: 10,
      },
    },
  ),
]
