import type { Mode } from "../../config/modes.ts"
import { type JsonObject, objectAt, textMap, textOf } from "../../kubernetes/client/json.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { type Checked, checkManifests } from "../../admin/manifests/check.ts"
import { idOf, idText, isOurs, objectSet } from "../../admin/manifests/objects.ts"
import { plan } from "../../admin/planning/plan.ts"
import { fates, finding, type MigrationFinding } from "./finding.ts"
import { type Installed, installedIn } from "./installed.ts"
import { releaseIn } from "./release.ts"
import { surroundings } from "./surroundings.ts"
import { valueFindings } from "./values.ts"

export interface MigrationCheck {
  /** Absent: there is none. */
  readonly installed?: Installed
  readonly findings: readonly MigrationFinding[]
  /** Something has to be done before, or would be lost. */
  readonly ready: boolean
  /** The next command to run. */
  readonly next: string
}

/**
 * What becomes of an installed MetalLB, of its configuration and of the Services' addresses when Troupe takes over.
 * `version`: of Troupe. Nothing is asked and nothing written: it is all in the objects.
 */
export function migrationCheck(objects: readonly JsonObject[], namespace: string, version: string): MigrationCheck {
  const installed = installedIn(objects)
  const home = installed?.namespace ?? namespace
  const kept = installed && keptFrr(installed, objects)
  const found = [
    ...surroundings(objects),
    ...(installed === undefined ? [] : ofProgram(installed, kept, objects)),
    ...(kept === undefined ? ofFrr(objects, installed) : []),
    ...ofConfiguration(objects, home, kept ?? "native"),
    ...ofServices(objects, home, installed?.loadBalancerClass ?? ""),
  ]
  const findings = found.toSorted((a, b) => fates.indexOf(a.fate) - fates.indexOf(b.fate))
  const ready = findings.every(({ fate }) => fate !== "first" && fate !== "lost")
  return omitUndefined({ installed, findings, ready, next: nextStep(installed, home, version) })
}

function* ofProgram(
  installed: Installed,
  kept: KeptFrr | undefined,
  objects: readonly JsonObject[],
): Iterable<MigrationFinding> {
  const { by, bgp, loadBalancerClass } = installed
  if (typeof by === "object") {
    const release = releaseIn(objects, by.release)
    if (release === undefined)
      yield finding(
        "different",
        `Helm release ${by.release}`,
        "its values cannot be read: check them by `helm get values`",
      )
    else yield* valueFindings(release.values)
  } else if (by === "chart")
    yield finding(
      "different",
      "Helm values",
      "they are not in the cluster, but where the chart is rendered. The new chart says which it refuses",
    )
  else if (by === "manifests" && loadBalancerClass !== "")
    yield finding(
      "first",
      `flag --lb-class=${loadBalancerClass}`,
      "the new manifests do not have it, and other Services would be served. Add it to controller and speaker",
    )
  if (kept === "frr-k8s")
    yield finding("same", "BGP", "your own frr-k8s goes on with its sessions, and is told the same")
  else if (kept === "frr")
    yield finding(
      "same",
      "BGP",
      "an FRR beside each speaker speaks it, and is told the same; each session restarts once, node by node",
    )
  else if (bgp === "native")
    yield finding("same", "BGP", "the speakers speak it themselves; each session restarts once, node by node")
  else
    yield finding(
      "different",
      "BGP",
      `the speakers speak it themselves, without ${bgp}. A router takes one session from each node, so the new speaker waits until FRR there has ended: the routes of one node at a time can be missing for some seconds`,
    )
}

type KeptFrr = "frr" | "frr-k8s"

/** What speaks BGP after the upgrade, too, because the release says so. What MetalLB's chart has by default is not kept. */
function keptFrr({ by }: Installed, objects: readonly JsonObject[]): KeptFrr | undefined {
  const values = typeof by === "object" ? releaseIn(objects, by.release)?.values : undefined
  if (objectAt(values, "frrk8s")["external"] === true) return "frr-k8s"
  return objectAt(values, "speaker", "frr")["enabled"] === true ? "frr" : undefined
}

const frrGroup = "frrk8s.metallb.io"

/** What people have said to FRR beside MetalLB's resources. */
function* ofFrr(objects: readonly JsonObject[], installed: Installed | undefined): Iterable<MigrationFinding> {
  for (const object of objects) {
    const { kind, namespace, name } = idOf(object, "")
    const extras = textOf(objectAt(object, "data")["extras"]).trim()
    if (kind === "ConfigMap" && name === "bgpextras" && extras !== "")
      yield finding(
        "lost",
        `ConfigMap ${namespace}/${name}`,
        "FRR configuration that only an FRR beside the speakers reads: the chart has it with speaker.frr.enabled=true. Annotations of the BGPPeer replace most of it: docs/annotations.md",
      )
  }
  const own = objects.filter(
    (object) =>
      object["kind"] === "FRRConfiguration" && !textOf(objectAt(object, "metadata")["name"]).startsWith("metallb-"),
  )
  for (const object of own)
    yield finding(
      "lost",
      idText(idOf(object, "")),
      "nobody reads it while no frr-k8s runs. Annotations of the BGPPeer replace most of it: docs/annotations.md",
    )
  const isOfChart = typeof installed?.by === "object" || installed?.by === "chart"
  if (!isOfChart || own.length === 0) return
  const dropped = objects.flatMap((object) => {
    const { name, annotations } = objectAt(object, "metadata")
    const ofFrr = object["kind"] === "CustomResourceDefinition" && textOf(name).endsWith(`.${frrGroup}`)
    return ofFrr && textMap(annotations)["helm.sh/resource-policy"] !== "keep" ? textOf(name) : []
  })
  if (dropped.length > 0)
    yield finding(
      "first",
      `definitions of ${frrGroup}`,
      "the upgrade can delete them, and with them every FRRConfiguration. Tell Helm to keep them",
      `kubectl annotate crd ${dropped.join(" ")} helm.sh/resource-policy=keep`,
    )
}

/** What our rules refuse, and MetalLB took. */
function* ofConfiguration(objects: readonly JsonObject[], home: string, mode: Mode): Iterable<MigrationFinding> {
  const manifests = objects.map((object): Checked => ({ object, lineOf: () => 1 }))
  const { findings } = checkManifests(manifests, [], { mode, home, complete: true })
  for (const { severity, object = "configuration", field, text } of findings)
    if (severity === "error")
      yield finding("first", object, `not valid: ${field === undefined ? "" : `${field}: `}${text}`)
    else if (object.startsWith("ConfigMap") && field === undefined) yield finding("lost", object, text)
  const counted = Map.groupBy(
    objects.filter((object) => isOurs(object) && object["kind"] !== undefined && !isReport(object)),
    ({ kind }) => textOf(kind),
  )
  const counts = [...counted].map(([kind, all]) => `${all.length} ${kind}${all.length === 1 ? "" : "s"}`).sort()
  if (counts.length > 0) yield finding("same", "configuration", `${counts.join(", ")} stay as they are`)
}

/** Written by MetalLB itself. */
const isReport = ({ kind }: JsonObject): boolean => /Stat(us|e)$/.test(textOf(kind))

function* ofServices(
  objects: readonly JsonObject[],
  home: string,
  loadBalancerClass: string,
): Iterable<MigrationFinding> {
  const { services, unchanged } = plan(objectSet(objects, home), [], { home, loadBalancerClass })
  const moving = services.filter(({ addresses: { before, after } }) => before.join() !== after.join())
  for (const { service, addresses } of moving)
    yield finding(
      "different",
      `Service ${service}`,
      `its address changes: ${addresses.before.join(", ") || "none"} → ${addresses.after.join(", ") || "none"}. ${addresses.because.join("; ")}`,
    )
  const staying = unchanged + services.length - moving.length
  if (staying > 0) yield finding("same", "Services", `addresses stay as they are (${staying} looked at)`)
}

function nextStep(installed: Installed | undefined, home: string, version: string): string {
  const chart = `troupe-${version}.tgz`
  if (installed === undefined) return `helm install metallb ${chart} --namespace ${home} --create-namespace --wait`
  if (installed.isTroupe) return "troupe status"
  const { by } = installed
  if (typeof by === "object") return `helm upgrade ${by.release} ${chart} -n ${home} --reset-then-reuse-values --wait`
  // The manifests have other names: they would be a second load balancer beside the first.
  if (by === "chart")
    return `put chart ${chart} in place of MetalLB's, where it is rendered, with the same release name`
  return by === "operator"
    ? "set two images of the operator: docs/from-metallb.md"
    : `kubectl apply -f troupe-${version}.yaml`
}
