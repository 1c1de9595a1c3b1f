// What an upgrade to this release asks of a cluster. `test/unit/command/cli/upgrade.test.ts` compares it with the changelog.
import { asStringMap, getObjectAt } from "../../../common/json.ts"
import { release } from "../../../common/release.ts"
import { parseAddressRecords, retentionConfigMap } from "../../../config/address-records.ts"
import {
  type Collection,
  configMapCollection,
  metallbCollection,
  selectByName,
} from "../../../kubernetes/client/connection/collections.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"
import type { ApiObject } from "../../../kubernetes/objects.ts"
import { createMigrationFinding, type MigrationFinding } from "./finding.ts"
import type { DetectedInstallation } from "./installed.ts"

/** An upgrade starts from this release. */
export const previousVersion = "0.2.0"

interface Note {
  /** As in the changelog, without its markup. */
  readonly text: string
  /** Names what it concerns. Absent for a note that is not about the cluster. */
  readonly listSubjects?: (objects: readonly ApiObject[], installed: DetectedInstallation) => readonly string[]
}

export const notes: readonly Note[] = [
  {
    text: "Only FRR and GoBGP are still offered a hold time of 9 s. To keep it with BIRD, add hold time 9; and error wait time 1, 5; to bird.conf. For other routers, set holdTime: 9s.",
    listSubjects: (objects, { bgp }) =>
      objects.flatMap((one) => {
        const { holdTime, keepaliveTime, bfdProfile } = getObjectAt(one, "spec")
        const hasDefaults = one.kind === "BGPPeer" && !holdTime && !keepaliveTime && !bfdProfile
        return bgp === "native" && hasDefaults ? `BGPPeer ${getName(one)}` : []
      }),
  },
  {
    text: "An awaited address outranks a reservation. To end that claim, remove its record.",
    listSubjects: (objects) =>
      objects
        .flatMap((one) => (one.kind === "ConfigMap" ? [...parseAddressRecords(readRecords(one)).records] : []))
        .flatMap(([key, { isAwaited }]) => (isAwaited ? `Service ${key}` : [])),
  },
  { text: "plan --exit-code also counts idle Services, other interfaces and new warnings. Review them." },
]

const readRecords = (configMap: ApiObject): string => asStringMap(getObjectAt(configMap, "data"))["assignments"] ?? ""

/** The objects that the notes read. */
export const listNoteCollections = (namespace: string): readonly Collection[] => [
  metallbCollection(namespace, "bgppeers", "BGPPeer", "v1beta2"),
  selectByName(configMapCollection(namespace), retentionConfigMap),
]

const maxSubjects = 5

/** Returns the notes that apply to a running Troupe. Its release is taken from the image's tag. */
export function checkUpgrade(
  installed: DetectedInstallation,
  objects: readonly ApiObject[],
): readonly MigrationFinding[] {
  const version = /^v?(\d+\.\d+)\.\d+/.exec(installed.version)?.[1]
  const compare = (other: string) =>
    `${version}.`.localeCompare(other.replace(/\d+(-.*)?$/, ""), "en", { numeric: true })
  const subject = `Upgrade to ${release.version}`
  if (version === undefined)
    return [createMigrationFinding("unknown", subject, "The image's tag names no release, so read the changelog.")]
  if (compare(release.version) >= 0) return []
  if (compare(previousVersion) < 0)
    return [createMigrationFinding("first", subject, `Upgrade to ${previousVersion} first.`)]

  return notes.flatMap(({ text, listSubjects }) => {
    const all = listSubjects?.(objects, installed) ?? []
    const rest = all.length > maxSubjects ? ` and ${all.length - maxSubjects} more` : ""
    return all.length === 0
      ? []
      : createMigrationFinding("different", all.slice(0, maxSubjects).join(", ") + rest, text)
  })
}
