/** What Flux's helm-controller would do if the chart of MetalLB's HelmRelease changed. `test/e2e/cluster/flux-nightly.ts` runs it. */
import { asNumber, asObjectArray, asString, getObjectAt, type JsonObject } from "../../../../common/json.ts"
import { type Collection, defineCollection } from "../../../../kubernetes/client/connection/collections.ts"
import { getName, getNamespace } from "../../../../kubernetes/client/connection/metadata.ts"
import { indexByKind } from "../../../../kubernetes/objects.ts"
import { createMigrationFinding, type MigrationFinding } from "../finding.ts"
import type { DetectedInstallation } from "../installed.ts"

const group = "helm.toolkit.fluxcd.io"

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
  hasFrrSessions: boolean,
): Iterable<MigrationFinding> {
  const id = installed.tool?.helmRelease
  if (id === undefined) return
  const subject = `HelmRelease ${id.namespace}/${id.name}`
  const demand = (text: string) => createMigrationFinding("first", subject, text)
  const found = findFluxRelease(objects, installed)
  const upgrade = getObjectAt(found, "spec", "upgrade")

  if (found === undefined)
    yield createMigrationFinding(
      "unknown",
      subject,
      "The check cannot read this object. Remove spec.upgrade.remediation and spec.upgrade.preserveValues from it, if it has them.",
    )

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
