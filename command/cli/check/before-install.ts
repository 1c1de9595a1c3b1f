import { type JsonObject, asString } from "../../../common/json.ts"
import { createMigrationFinding, type MigrationFinding } from "./finding.ts"
import { detectInstallation } from "./installed.ts"
import { indexByKind, type KindLister } from "../../../kubernetes/objects.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"
import { checkHostPorts } from "./host-ports.ts"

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

/** Checks whether Troupe can be installed in this cluster. Yields each problem or note for the user. */
export function* checkBeforeInstall(input: PreInstallCheckInput): Iterable<MigrationFinding> {
  const { objects, installNamespace, installations, version, forbidden } = input
  const listKind = indexByKind(objects)
  const installed = detectInstallation(objects, installNamespace)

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
  if (namespace?.metadata?.deletionTimestamp !== undefined)
    yield createMigrationFinding(
      "first",
      `Namespace ${installNamespace}`,
      "The namespace is being deleted, so nothing can be created in it. Wait until it is gone. Its conditions say what it waits for:",
      `kubectl describe namespace ${installNamespace}`,
    )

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
      installed && operatingSystem === "linux" ? "lost" : "different",
      name,
      `The speaker does not support ${asString(operatingSystem)} on ${asString(architecture)}.`,
    )
  }

  yield* checkHostPorts(objects, installed)
  if (installed !== undefined) return

  for (const other of installations)
    yield createMigrationFinding(
      "first",
      `Namespace ${other}`,
      "MetalLB or Troupe is already installed in this namespace. To examine that installation, run:",
      `troupe check --troupe-namespace ${other}`,
    )

  const cni = findBgpCni(listKind)
  if (cni !== undefined)
    yield createMigrationFinding(
      "different",
      cni,
      "If this CNI uses BGP, Troupe cannot peer with the same router from the same address. Layer 2 is not affected.",
    )
}

/** Names the installed CNI if it can speak BGP itself. */
function findBgpCni(listKind: KindLister): string | undefined {
  const daemons = listKind("DaemonSet").map(getName)
  if (daemons.includes("calico-node")) return "Calico"
  if (daemons.includes("kube-router")) return "kube-router"

  const definitions = listKind("CustomResourceDefinition").map(getName)
  return definitions.some((name) => /^ciliumbgp\w*\.cilium\.io$/.test(name)) ? "Cilium" : undefined
}
