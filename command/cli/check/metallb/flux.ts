/** What Flux's helm-controller would do if the chart of MetalLB's HelmRelease changed. `test/e2e/cluster/flux-nightly.ts` runs it. */
import { asNumber, asObjectArray, asString, getObjectAt, type JsonObject } from "../../../../common/json.ts"
import { type Collection, defineCollection } from "../../../../kubernetes/client/connection/collections.ts"
import { getName, getNamespace } from "../../../../kubernetes/client/connection/metadata.ts"
import { indexByKind } from "../../../../kubernetes/objects.ts"
import { createMigrationFinding, type MigrationFinding } from "../finding.ts"
import type { DetectedInstallation } from "../installed.ts"

const group = "helm.toolkit.fluxcd.io"

/** Without this setting, Flux uninstalls a release whose chart gets another name. */
export const inPlaceSetting = "spec.upgrade.chartNameChangeStrategy: InPlaceUpdate"

function findStoredVersion(objects: readonly JsonObject[]): JsonObject | undefined {
  const crd = indexByKind(objects)("CustomResourceDefinition").find((one) => getName(one) === `helmreleases.${group}`)
  return asObjectArray(crd?.spec?.versions).find(({ storage }) => storage)
}

/** Returns the HelmReleases of a namespace, in the API version that the CRD among `objects` stores. */
export function helmReleaseCollection(objects: readonly JsonObject[], namespace: string): Collection {
  const version = asString(findStoredVersion(objects)?.["name"]) || "v2"
  return defineCollection(`${group}/${version}`, "helmreleases", "HelmRelease", namespace)
}

const findFluxRelease = (objects: readonly JsonObject[], { tool }: DetectedInstallation): JsonObject | undefined =>
  indexByKind(objects)("HelmRelease").find(
    (one) => getName(one) === tool?.helmRelease?.name && getNamespace(one) === tool.helmRelease.namespace,
  )

/** Returns the namespace of the Secrets in which Helm stores the release. By default, Flux keeps them beside the HelmRelease. */
export const findStorageNamespace = (objects: readonly JsonObject[], installed: DetectedInstallation): string =>
  asString(getObjectAt(findFluxRelease(objects, installed), "spec")["storageNamespace"]) ||
  (installed.tool?.helmRelease?.namespace ?? installed.namespace)

/** Reports the settings of MetalLB's HelmRelease with which the change of the chart would cause an outage. */
export function* checkFlux(
  objects: readonly JsonObject[],
  installed: DetectedInstallation,
  { isSubchart, hasFrrSessions }: { readonly isSubchart: boolean; readonly hasFrrSessions: boolean },
): Iterable<MigrationFinding> {
  const id = installed.tool?.helmRelease
  if (id === undefined) return
  const subject = `HelmRelease ${id.namespace}/${id.name}`
  const demand = (text: string) => createMigrationFinding("first", subject, text)
  const found = findFluxRelease(objects, installed)
  const upgrade = getObjectAt(found, "spec", "upgrade")

  // A parent chart keeps its name.
  if (!isSubchart && upgrade["chartNameChangeStrategy"] !== "InPlaceUpdate") {
    const danger = "would uninstall MetalLB when the chart changes, which deletes all your pools."
    const remedy = `set ${inPlaceSetting} in a commit of its own`
    if (isFluxTooOld(objects))
      yield demand(`Your version of Flux ${danger} Upgrade Flux to helm-controller 1.6 or newer. Then ${remedy}.`)
    else if (found === undefined)
      yield demand(
        `The check cannot read this object, so examine it yourself. By default, Flux ${danger} With helm-controller 1.6 or newer, ${remedy}.`,
      )
    else yield demand(`Flux ${danger} To prevent that, ${remedy}.`)
  }

  const { strategy, retries, remediateLastFailure } = getObjectAt(upgrade, "remediation")
  const onlyRetries = getObjectAt(upgrade, "strategy")["name"] === "RetryOnFailure"
  if (!onlyRetries && (asNumber(retries) !== 0 || remediateLastFailure === true)) {
    const uninstalls = strategy === "uninstall"
    const effect = uninstalls
      ? "uninstalls the release, which stops all speakers"
      : "rolls back to MetalLB, without the pause between the nodes that BGP needs"
    yield createMigrationFinding(
      uninstalls || hasFrrSessions ? "first" : "different",
      subject,
      `If the upgrade fails or times out, Flux ${effect}. Remove spec.upgrade.remediation for the migration.`,
    )
  }

  if (upgrade["preserveValues"] === true)
    yield demand("Flux would render Troupe's chart with the defaults of MetalLB's. Remove spec.upgrade.preserveValues.")
  if (asObjectArray(getObjectAt(found, "spec")["postRenderers"]).length > 0)
    yield createMigrationFinding("unknown", subject, "Check that the patches in spec.postRenderers fit Troupe's chart.")
}

/** The CRD tells, also if the controller's image has no version tag. */
function isFluxTooOld(objects: readonly JsonObject[]): boolean {
  const spec = getObjectAt(findStoredVersion(objects), "schema", "openAPIV3Schema", "properties", "spec", "properties")
  return "upgrade" in spec && !("chartNameChangeStrategy" in getObjectAt(spec, "upgrade", "properties"))
}
