import { asStringArray, getObjectAt, type JsonObject } from "../../../../common/json.ts"
import { getName } from "../../../../kubernetes/client/connection/metadata.ts"
import { indexByKind } from "../../../../kubernetes/objects.ts"
import { parseYamlObject } from "./environment.ts"
import { createMigrationFinding, type MigrationFinding } from "../finding.ts"
import type { HelmRelease } from "./release.ts"

/** The patterns of MetalLB 0.13.11 to 0.15. Version 0.13.10 has most of them without anchors. */
const stockPatterns = [
  "^docker.*",
  "^cbr.*",
  "^dummy.*",
  "^virbr.*",
  "^lxcbr.*",
  "^veth.*",
  "^lo$",
  "^cali.*",
  "^tunl.*",
  "^flannel.*",
  "^kube-ipvs.*",
  "^cni.*",
  "^nodelocaldns.*",
]
/** The patterns of `deploy/exclude-interfaces.yaml`. */
const troupePatterns = [...stockPatterns, "^lxc.*"]

/** Reports what changes when the upgrade replaces the list of the interfaces on which layer 2 announces nothing. */
export function* checkExcludedInterfaces(
  objects: readonly JsonObject[],
  release: HelmRelease | undefined,
): Iterable<MigrationFinding> {
  const listKind = indexByKind(objects)
  const selections = listKind("L2Advertisement").map((one) => asStringArray(getObjectAt(one, "spec")["interfaces"]))
  if (selections.length === 0 || getObjectAt(release?.values, "speaker", "excludeInterfaces")["enabled"] === false)
    return

  const subject = "ConfigMap metallb-excludel2"
  const text = listKind("ConfigMap").find((one) => getName(one) === "metallb-excludel2")?.data?.["excludel2.yaml"]
  const installed = asStringArray(parseYamlObject(text ?? "")["announcedInterfacesToExclude"])
  const isNamed = (pattern: string) => selections.flat().some((name) => new RegExp(pattern).test(name))
  const wasRemoved = (pattern: string) => text !== undefined && stockPatterns.includes(pattern)
  const needed = subtract(troupePatterns, installed).filter((pattern) => isNamed(pattern) || wasRemoved(pattern))
  const remedy = release
    ? "Name the interfaces in each L2Advertisement, and set the Helm value speaker.excludeInterfaces.enabled=false."
    : "Remove these patterns from the ConfigMap in Troupe's manifests."
  if (needed.length > 0)
    yield createMigrationFinding(
      "first",
      subject,
      `After the upgrade, no address is announced on interfaces that match ${needed.join(", ")}. ${remedy}`,
    )
  const dropped = subtract(installed, troupePatterns)
  if (dropped.length > 0)
    yield createMigrationFinding(
      "different",
      subject,
      `The upgrade removes your patterns ${dropped.join(", ")}. To keep announcements off those interfaces, name the other interfaces in each L2Advertisement.`,
    )
}

const stripAnchors = (pattern: string): string => pattern.replaceAll(/^\^|\$$/g, "")

const subtract = (patterns: readonly string[], others: readonly string[]): readonly string[] =>
  patterns.filter((pattern) => !others.map(stripAnchors).includes(stripAnchors(pattern)))
