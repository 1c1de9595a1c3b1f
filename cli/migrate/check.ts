import type { Mode } from "../../config/modes.ts"
import { type JsonObject, objectAt, textMap, textOf } from "../../kubernetes/client/json.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { type Checked, checkManifests } from "../../admin/manifests/check.ts"
import { idOf, idText, isOurs, objectSet } from "../../admin/manifests/objects.ts"
import { plan } from "../../admin/planning/plan.ts"
import { fates, finding, type MigrationFinding } from "./finding.ts"
import { type Installed, installedIn } from "./installed.ts"
import { clusterFacts } from "../../admin/manifests/facts.ts"
import { behaviorFindings } from "./behavior.ts"
import { deletionFindings } from "./deletions.ts"
import { ruleFindings, scrapeFindings } from "./monitoring.ts"
import { limitFindings, podFindings, readWorkloads, settingFindings } from "./workloads.ts"
import { type Release, releaseIn } from "./release.ts"
import { surroundings } from "./surroundings.ts"
import { valueFindings } from "./values.ts"

export interface MigrationCheck {
  /** Absent: there is none. */
  readonly installed?: Installed
  readonly findings: readonly MigrationFinding[]
  /** Something has to be done before, or would be lost. */
  readonly ready: boolean
  /** The next command to run, or instructions in several lines. */
  readonly next: string
}

/**
 * What becomes of an installed MetalLB, of its configuration and of the Services' addresses when Troupe takes over.
 * `version`: of Troupe. `unreadable`: errors of optional lists. Nothing is asked and nothing written: it is all in the objects.
 */
export function migrationCheck(
  objects: readonly JsonObject[],
  namespace: string,
  version: string,
  unreadable: readonly string[] = [],
): MigrationCheck {
  const installed = installedIn(objects)
  const home = installed?.namespace ?? namespace
  if (installed?.isTroupe) return { installed, findings: [], ready: true, next: "troupe status" }
  const release = typeof installed?.by === "object" ? releaseIn(objects, installed.by.release) : undefined
  const kept = keptFrr(release)
  // The legacy kind has a finding of its own.
  const current = objects.filter(({ kind }) => kind !== "AddressPool")
  const found = [
    ...unreadable.map((failure) => finding("unknown", "Cluster", failure)),
    ...surroundings(objects),
    ...(installed === undefined ? [] : ofInstallation(installed, release, objects)),
    ...(kept === undefined ? ofFrr(objects, installed) : []),
    ...ofConfiguration(current, home, kept ?? "native"),
    ...ofServices(current, home, installed?.loadBalancerClass ?? ""),
  ]
  const findings = found.toSorted((a, b) => fates.indexOf(a.fate) - fates.indexOf(b.fate))
  const ready = findings.every(({ fate }) => fate !== "first" && fate !== "lost")
  return omitUndefined({ installed, findings, ready, next: nextStep(installed, release, home, version) })
}

function* ofInstallation(
  installed: Installed,
  release: Release | undefined,
  objects: readonly JsonObject[],
): Iterable<MigrationFinding> {
  const { by, namespace } = installed
  const kept = keptFrr(release)
  if (release !== undefined) yield* [...deletionFindings(release, objects), ...valueFindings(release)]
  else if (by !== "manifests" && by !== "operator")
    yield finding(
      "unknown",
      "Helm values and objects",
      "The release is not stored in this namespace. Render the new chart, and check that no pool is pruned.",
    )
  if (by === "manifests" && namespace !== "metallb-system")
    yield finding(
      "first",
      `Namespace ${namespace}`,
      "Troupe's manifests use metallb-system. Replace that name in them, or two load balancers would run.",
    )
  const facts = clusterFacts(objectSet(objects, namespace), namespace)
  const serviceCount = objects.filter((object) => objectAt(object, "spec")["type"] === "LoadBalancer").length
  for (const workload of readWorkloads(objects, installed, release)) {
    yield* settingFindings(workload, release)
    if (release !== undefined || by === "manifests") yield* podFindings(workload, release)
    yield* limitFindings(workload, serviceCount, release)
    yield* scrapeFindings(workload, installed, release)
    if (workload.component === "speaker")
      yield* behaviorFindings({ installed, objects, facts, speaker: workload, usesBuiltInBgp: kept === undefined })
  }
  yield* ruleFindings(objects, release, kept === "frr-k8s")
  if (installed.bgp === "frr" && kept === undefined && release?.subchartPath.length)
    yield finding(
      "unknown",
      "value speaker.frr.enabled",
      "Helm does not record whether the parent chart sets it. If it does, FRR stays.",
    )
  yield* ofBgpBackend(installed, kept)
}

function* ofBgpBackend({ bgp }: Installed, kept: KeptFrr | undefined): Iterable<MigrationFinding> {
  if (kept === "frr-k8s") yield finding("same", "BGP backend", "Your own frr-k8s stays.")
  else if (kept === "frr")
    yield finding("same", "BGP backend", "FRR stays in the speaker Pods. Each session restarts once.")
  else if (bgp === "native") yield finding("same", "BGP backend", "It stays built in. Each session restarts once.")
  else
    yield finding(
      "different",
      "BGP backend",
      `Built-in BGP replaces ${bgp}. A speaker connects after FRR on its node has stopped, so routes can be missing for some seconds (docs/from-metallb.md).`,
    )
}

type KeptFrr = "frr" | "frr-k8s"

/** What speaks BGP after the upgrade, too, because the release says so. What MetalLB's chart has by default is not kept. */
function keptFrr(release: Release | undefined): KeptFrr | undefined {
  const values = release?.values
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
  const { findings, valid } = checkManifests(manifests, [], { mode, home, complete: true })
  for (const { severity, object = "configuration", field, text } of findings)
    if (severity === "error")
      yield finding("first", object, `not valid: ${field === undefined ? "" : `${field}: `}${text}`)
    else if (object.startsWith("ConfigMap") && field === undefined) yield finding("lost", object, text)
  const counted = Map.groupBy(
    objects.filter((object) => isOurs(object) && object["kind"] !== undefined && !isReport(object)),
    ({ kind }) => textOf(kind),
  )
  const counts = [...counted].map(([kind, all]) => `${all.length} ${kind}${all.length === 1 ? "" : "s"}`).sort()
  if (counts.length > 0 && valid)
    yield finding("same", "configuration", `It is valid for Troupe (${counts.join(", ")}).`)
}

/** Written by MetalLB itself. */
const isReport = ({ kind }: JsonObject): boolean => /Stat(us|e)$/.test(textOf(kind))

function* ofServices(
  objects: readonly JsonObject[],
  home: string,
  loadBalancerClass: string,
): Iterable<MigrationFinding> {
  const { services, unchanged } = plan(objectSet(objects, home), [], { installNamespace: home, loadBalancerClass })
  const moving = services.filter(({ addresses: { before, after } }) => before.join() !== after.join())
  for (const { service, addresses } of moving)
    yield finding(
      "different",
      `Service ${service}`,
      `its address changes: ${addresses.before.join(", ") || "none"} → ${addresses.after.join(", ") || "none"}. ${addresses.because.join("; ")}`,
    )
  const staying = unchanged + services.length - moving.length
  if (staying > 0)
    yield finding("same", "Services", `With this configuration they keep their addresses (${staying} compared).`)
}

function nextStep(
  installed: Installed | undefined,
  release: Release | undefined,
  home: string,
  version: string,
): string {
  const chart = `troupe-${version}.tgz`
  if (installed === undefined) return `helm install metallb ${chart} --namespace ${home} --create-namespace --wait`
  const { by } = installed
  const alias = release?.subchartPath.at(-1)
  if (release !== undefined && alias === undefined)
    return `helm upgrade ${release.name} ${chart} -n ${home} --reset-then-reuse-values --wait`
  if (release !== undefined)
    return [
      `In Chart.yaml of ${release.subchartPath.at(-2) ?? release.chart}, replace MetalLB's dependency with:`,
      `  - {name: troupe, alias: ${alias}, version: ${version}}`,
      `Replace MetalLB's chart in charts/ with ${chart}.`,
      "Then upgrade your own chart as usual.",
    ].join("\n")
  // The manifests have other names: they would be a second load balancer beside the first.
  if (by === "chart" || typeof by === "object")
    return `Replace MetalLB's chart with ${chart} where it is rendered.\nKeep the release name. For a subchart, use the alias metallb.`
  return by === "operator"
    ? "set two images of the operator: docs/from-metallb.md"
    : `kubectl apply -f troupe-${version}.yaml`
}
