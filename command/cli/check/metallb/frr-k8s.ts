import { sharePortsConfigMap } from "../../../../actors/bfd/messages.ts"
import { asObjectArray, asStringArray, getObjectAt, type JsonObject } from "../../../../common/json.ts"
import { getName } from "../../../../kubernetes/client/connection/metadata.ts"
import { createMigrationFinding, type MigrationFinding } from "../finding.ts"
import type { DetectedInstallation } from "../installed.ts"
import type { HelmRelease } from "./release.ts"
import { describeSetOption, formatHelmSetOption } from "./values.ts"
import { indexByKind } from "../../../../kubernetes/objects.ts"
import { shell } from "../../../../common/plain-text.ts"
import { linkPage } from "../../../../common/release.ts"

/**
 * Reports what would leave a router without a route while built-in BGP replaces frr-k8s. Mirrors
 * `deploy/chart/templates/refusals/routes.yaml`.
 */
export function* checkFrrK8sHandover(
  { by, tool }: DetectedInstallation,
  release: HelmRelease | undefined,
  objects: readonly JsonObject[],
): Iterable<MigrationFinding> {
  const announcers = listAnnouncers(objects)
  if (announcers.size === 0 || by === "operator") return

  if (by === "manifests" && tool !== undefined)
    yield createMigrationFinding(
      "first",
      "frr-k8s",
      `If it came with MetalLB's manifest, ${tool.name} would delete it on all nodes at once, and the routers would lose all routes. Keep its objects in your files until all speakers are replaced.`,
    )
  else if (release === undefined && by !== "manifests" && !tool?.runsHelm)
    yield createMigrationFinding(
      "first",
      "frr-k8s",
      "If it came with MetalLB's chart, your deployment tool would delete it on all nodes at once, and the routers would lose all routes. Sync without pruning, and with the value frrk8s.enabled=true. Prune when all speakers are replaced.",
    )

  const { maxUnavailable } = getObjectAt(release?.values, "speaker", "updateStrategy", "rollingUpdate")
  if (release !== undefined && (maxUnavailable || 1) !== 1)
    yield createMigrationFinding(
      "first",
      "value speaker.updateStrategy",
      `Several nodes would restart their BGP sessions at once. To prevent that, ${describeSetOption(release)}`,
      formatHelmSetOption(release, "speaker.updateStrategy.rollingUpdate.maxUnavailable", "1"),
    )

  const sole = [...announcers].flatMap(([prefix, nodes]) => (nodes.size === 1 ? [prefix] : []))
  if (sole.length === 0) return
  const remedy = release
    ? `To let frr-k8s keep the sessions, ${describeSetOption(release)}`
    : `Let a second node announce it, or keep frr-k8s as the backend (${linkPage("docs/reference/frr.md")}).`
  yield createMigrationFinding(
    "first",
    `Route ${sole.slice(0, 3).join(", ")}${sole.length > 3 ? ` and ${sole.length - 3} more` : ""}`,
    `Only one node announces such a route, so it would be missing while that node's speaker takes over from frr-k8s. ${remedy}`,
    release && formatHelmSetOption(release, "frrk8s.external", "true"),
  )
}

/** Says how the built-in BFD gets its packets beside the bfdd of frr-k8s, unless the chart sees to it. */
export function* checkBfdPorts(
  { by, namespace }: DetectedInstallation,
  isFrrK8sKept: boolean,
  objects: readonly JsonObject[],
): Iterable<MigrationFinding> {
  const usesBfd = indexByKind(objects)("BGPPeer").some((peer) => getObjectAt(peer, "spec")["bfdProfile"])
  if (!usesBfd || !(isFrrK8sKept || by === "manifests" || by === "operator")) return
  const step = isFrrK8sKept
    ? "Create it before you change to the built-in BGP:"
    : "The manifest from-frr-k8s.yaml has it. If you remove both, and then go back to MetalLB, first create it again:"
  yield createMigrationFinding(
    isFrrK8sKept ? "same" : "different",
    "BFD ports",
    `frr-k8s holds the ports of BFD, even without a session. While it runs, the built-in BFD needs the ConfigMap ${sharePortsConfigMap}. ${step}`,
    shell`kubectl -n ${namespace} create configmap ${sharePortsConfigMap}`,
  )
}

/** Returns the nodes that announce each prefix. The FRRConfiguration of a deleted node stays behind, and does not count. */
function listAnnouncers(objects: readonly JsonObject[]): ReadonlyMap<string, ReadonlySet<string>> {
  const listKind = indexByKind(objects)
  const nodes = new Map(listKind("Node").map((node) => [`metallb-${getName(node)}`, getName(node)]))
  const announcers = new Map<string, Set<string>>()
  for (const object of listKind("FRRConfiguration")) {
    const node = nodes.get(getName(object))
    if (node === undefined) continue
    for (const { prefixes } of asObjectArray(getObjectAt(object, "spec", "bgp")["routers"]))
      for (const prefix of asStringArray(prefixes))
        announcers.set(prefix, (announcers.get(prefix) ?? new Set<string>()).add(node))
  }
  return announcers
}
