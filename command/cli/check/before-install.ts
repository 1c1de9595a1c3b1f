import { type JsonObject, asString } from "../../../common/json.ts"
import { createMigrationFinding, type MigrationFinding } from "../migrate/finding.ts"
import { detectInstallation } from "../migrate/installed.ts"
import { type Pod, indexByKind, listContainers } from "../../../kubernetes/objects.ts"
import { getName, getNamespace } from "../../../kubernetes/client/connection/metadata.ts"

export interface PreInstallCheckInput {
  readonly objects: readonly JsonObject[]
  readonly installNamespace: string
  /** The namespaces in which Troupe or MetalLB is installed. */
  readonly installations: readonly string[]
  /** The API server's version. */
  readonly version: { readonly major: number; readonly minor: number }
  /** The RBAC permissions that the user lacks to install Troupe, such as `create daemonsets`. */
  readonly forbidden: readonly string[]
}

const oldestMinor = 25
const podSecurity = "pod-security.kubernetes.io/enforce"
/** The speaker's host ports: gossip, metrics and health. */
const ports = [7946, 9120, 17472]

/** Checks whether Troupe can be installed in this cluster. Yields each problem or note for the user. */
export function* checkBeforeInstall(input: PreInstallCheckInput): Iterable<MigrationFinding> {
  const { objects, installNamespace, installations, version, forbidden } = input
  const listKind = indexByKind(objects)
  const isInstalled = detectInstallation(objects, installNamespace) !== undefined
  const { major, minor } = version
  if (major === 1 && minor < oldestMinor)
    yield createMigrationFinding(
      "first",
      `Kubernetes ${major}.${minor}`,
      `Troupe needs version 1.${oldestMinor} or newer`,
    )
  if (forbidden.length > 0)
    yield createMigrationFinding(
      "first",
      "RBAC permissions",
      `You lack the permission to ${forbidden.join(", ")}. Install as a cluster administrator.`,
    )
  const namespace = listKind("Namespace").find((object) => getName(object) === installNamespace)
  const level = namespace?.metadata?.labels?.[podSecurity]
  if (level !== undefined && level !== "privileged")
    yield createMigrationFinding(
      "first",
      `Namespace ${installNamespace}`,
      `The Pod Security level ${level} forbids hostNetwork, which the speakers need. Set the namespace's label ${podSecurity} to privileged.`,
    )
  for (const node of listKind("Node")) {
    const { operatingSystem, architecture } = node.status?.nodeInfo ?? {}
    const name = `Node ${getName(node)}`
    // Some API servers do not report nodeInfo.
    if (!operatingSystem) continue
    if (operatingSystem === "linux" && (architecture === "amd64" || architecture === "arm64")) continue
    yield createMigrationFinding(
      // MetalLB runs on more architectures, so a migration would take the speaker from this node.
      isInstalled && operatingSystem === "linux" ? "lost" : "different",
      name,
      `The speaker does not support ${asString(operatingSystem)} on ${asString(architecture)}.`,
    )
  }
  if (isInstalled) return yield* checkHostPorts(listKind("Pod").filter((pod) => getNamespace(pod) !== installNamespace))
  for (const other of installations)
    yield createMigrationFinding(
      "first",
      `Namespace ${other}`,
      "MetalLB or Troupe is already installed in this namespace. To examine that installation, run:",
      `troupe check --troupe-namespace ${other}`,
    )
  const daemons = listKind("DaemonSet").map(getName)
  const definitions = listKind("CustomResourceDefinition").map(getName)
  const cni = daemons.includes("calico-node")
    ? "Calico"
    : daemons.includes("kube-router")
      ? "kube-router"
      : definitions.some((name) => /^ciliumbgp\w*\.cilium\.io$/.test(name))
        ? "Cilium"
        : undefined
  if (cni !== undefined)
    yield createMigrationFinding(
      "different",
      cni,
      "If this CNI uses BGP, Troupe cannot peer with the same router from the same address. Layer 2 is not affected.",
    )
  yield* checkHostPorts(listKind("Pod"))
}

function* checkHostPorts(pods: readonly Pod[]): Iterable<MigrationFinding> {
  const ownerByPort = new Map<number, string>()
  const hasEnded = (pod: Pod) => ["Succeeded", "Failed"].includes(asString(pod.status?.phase))
  for (const pod of pods.filter((pod) => !hasEnded(pod))) {
    for (const port of listContainers(pod).flatMap((container) => container.ports ?? [])) {
      const number = port.hostPort || (pod.spec?.hostNetwork === true ? port.containerPort : undefined)
      if (number && ports.includes(number)) ownerByPort.set(number, `${getNamespace(pod)}/${getName(pod)}`)
    }
  }
  for (const [port, pod] of ownerByPort)
    yield createMigrationFinding("first", `port ${port}`, `Pod ${pod} uses this host port, which the speaker needs`)
}
