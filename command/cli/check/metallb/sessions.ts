/** Finds the BGP sessions and routes that a migration would cost. */
import { asObjectArray, asString, getObjectAt, type JsonObject } from "../../../../common/json.ts"
import { shell } from "../../../../common/plain-text.ts"
import { coversPeer } from "../../../../decisions/announcement/route.ts"
import type { ServiceAnnouncers } from "../../../../diagnosis/input.ts"
import { formatList } from "../../../../diagnosis/text.ts"
import { getName } from "../../../../kubernetes/client/connection/metadata.ts"
import { indexByKind } from "../../../../kubernetes/objects.ts"
import type { ParsedCluster } from "../../../admin/manifests/parse-objects.ts"
import { hasTrait } from "../../../admin/metallb/versions.ts"
import { createMigrationFinding, type MigrationFinding } from "../finding.ts"
import type { DetectedInstallation } from "../installed.ts"
import { compileActiveConfig } from "../../../admin/planning/announcements.ts"

const peerResource = "bgppeers.metallb.io"
const familyField = "dualStackAddressFamily"

/**
 * Reports the peers that get routes of the other IP family without asking for them. Setting the field after the upgrade would
 * restart all sessions at once. So the commands add it to the old CRD, where MetalLB ignores it.
 */
export function* checkFamilies(
  installed: DetectedInstallation,
  objects: readonly JsonObject[],
  cluster: ParsedCluster,
): Iterable<MigrationFinding> {
  const addField = formatCrdPatch(objects)
  // The CRD gives an old version away even if the image's tag does not.
  if (installed.bgp === "native" || !(hasTrait(installed, "sendsBothFamilies") || addField.length > 0)) return
  // The pools decide, not today's routes: a Service without Pods has none.
  const pools = [...(compileActiveConfig(cluster, installed.namespace).clusterWide?.pools.values() ?? [])]
  const names = cluster.configuration.peers
    .filter(({ spec }) => !spec.disableMP && !spec.dualStackAddressFamily)
    .filter(({ name, spec: { peerAddress = "" } }) =>
      pools.some(
        ({ blocks, bgpAdvertisements }) =>
          blocks.some(({ family }) => (family === "ipv6") !== peerAddress.includes(":")) &&
          bgpAdvertisements.some((one) => coversPeer(one, name)),
      ),
    )
    .map(({ name }) => name)
  if (names.length === 0) return

  const { tool } = installed
  const drift =
    tool && addField.length > 0 ? ` Turn off drift correction in ${tool.name}, or it restores the old CRD.` : ""
  yield createMigrationFinding(
    "first",
    `BGPPeer ${names.join(", ")}`,
    `MetalLB sends IPv4 and IPv6 routes over one session to this peer. Troupe does that only with ${familyField}: true. Set the field before the upgrade, also in your own manifests.${drift} MetalLB ignores the field, so no session restarts:`,
    [
      ...addField,
      shell`kubectl -n ${installed.namespace} patch ${peerResource} ${names} --type=merge \\`,
      `  -p '{"spec": {"${familyField}": true}}'`,
    ].join("\n"),
  )
}

/** Returns the lines of the command that adds the field to the CRD, or none if the CRD has it. */
function formatCrdPatch(objects: readonly JsonObject[]): readonly string[] {
  const crd = indexByKind(objects)("CustomResourceDefinition").find((one) => getName(one) === peerResource)
  const versions = asObjectArray(crd?.spec?.versions)
  const index = versions.findIndex(({ name }) => name === "v1beta2")
  const fields = ["schema", "openAPIV3Schema", "properties", "spec", "properties"]
  if (index < 0 || familyField in getObjectAt(versions[index], ...fields)) return []
  return [
    `kubectl patch crd ${peerResource} --type=json -p '[{"op": "add",`,
    `  "path": "/spec/versions/${index}/${fields.join("/")}/${familyField}",`,
    // The API server takes a moment to use the new schema, and would drop the field meanwhile.
    `  "value": {"type": "boolean"}}]' && sleep 5`,
  ]
}

/** Names the Services whose routes have no second node. */
export function* checkSoleRoutes(announced: ReadonlyMap<string, ServiceAnnouncers>): Iterable<MigrationFinding> {
  const names = [...announced].flatMap(([key, { bgp }]) => (new Set(bgp.map(({ node }) => node)).size === 1 ? key : []))
  if (names.length > 0)
    yield createMigrationFinding(
      "different",
      `Service ${formatList(names, 50)}`,
      "Only one node advertises the route to such a Service. The route is missing while the speaker of that node restarts, unless graceful restart keeps it. To avoid this outage, let a second node advertise the route.",
    )
}

/** Reports the passwords from which Troupe would make another key than the installed backend does. */
export function* checkPasswords(
  { bgp }: DetectedInstallation,
  objects: readonly JsonObject[],
): Iterable<MigrationFinding> {
  const listKind = indexByKind(objects)
  for (const peer of listKind("BGPPeer")) {
    const { password: plain, passwordSecret } = getObjectAt(peer, "spec")
    const secret = listKind("Secret").find((one) => getName(one) === getObjectAt(passwordSecret)["name"])
    const password = asString(plain) || Buffer.from(secret?.data?.["password"] ?? "", "base64").toString()
    const report = (text: string) => createMigrationFinding("first", `BGPPeer ${getName(peer)}`, text)

    if (bgp === "native" && password !== password.trim())
      yield report(
        "The password starts or ends with a space or a line break. MetalLB's native BGP uses these characters, and Troupe ignores them. Remove them from the password, also on the router.",
      )
    else if (bgp !== "native" && /\s/.test(password.trim()))
      yield report(
        "The password has a space or a line break in the middle. FRR does not read such a text as one password, and Troupe does. Set exactly the password that the router has.",
      )
  }
}
