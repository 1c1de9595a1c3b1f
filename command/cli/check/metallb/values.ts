import { isDeepStrictEqual } from "node:util"
import { describeViolation } from "../../../../config/resources/check.ts"
import { findViolations } from "../../../../config/resources/violations.ts"
import defaults from "../../../../deploy/chart/files/defaults.json" with { type: "json" }
import patterns from "../../../../deploy/chart/files/patterns.json" with { type: "json" }
import refusedKeys from "../../../../deploy/chart/files/refused-keys.json" with { type: "json" }
import schema from "../../../../deploy/chart/values.schema.json" with { type: "json" }
import { isObject, type JsonObject, getObjectAt, asString } from "../../../../common/json.ts"
import { findNearMiss } from "../../../../common/near-miss.ts"
import { createMigrationFinding, type MigrationFinding } from "../finding.ts"
import { metallbComponents } from "../installed.ts"
import type { HelmRelease } from "./release.ts"

/** Introduces the result of `formatHelmSetOption`. A tool would apply a value that is set earlier to MetalLB's chart. */
export const describeSetOption = ({ isManaged }: HelmRelease): string =>
  isManaged
    ? "merge this into the Helm values, in the commit that changes the chart:"
    : "add this option to helm upgrade:"

/** Returns the Helm option `--set key=value`, or one line of YAML for a deployment tool. A subchart's key gets its prefix. */
export function formatHelmSetOption({ subchartPath, isManaged }: HelmRelease, key: string, value: string): string {
  if (isManaged) return formatNested([...subchartPath, ...key.split(".")], value)
  const assignment = `${[...subchartPath, key].join(".")}=${value.replaceAll(",", "\\,")}`
  return `--set ${/^[\w./=-]+$/.test(assignment) ? assignment : `'${assignment.replaceAll("'", "'\\''")}'`}`
}

/** In a file of values, Helm takes a key with dots for one unknown key, and ignores it. */
function formatNested([key = "", ...rest]: readonly string[], value: string): string {
  const scalar = /^[\w./]+$/.test(value) ? value : JSON.stringify(value)
  const inner = rest.length === 0 ? scalar : `{${formatNested(rest, value)}}`
  const [name, index] = key.split("[")
  return index === undefined ? `${name}: ${inner}` : `${name}: [${inner}]`
}

/** Reports the Helm values that Troupe's chart rejects or ignores. Mirrors the chart's own checks. */
export function* checkHelmValues(release: HelmRelease): Iterable<MigrationFinding> {
  const { values } = release
  const reportRejected = (key: string, text: string, replacement: string) =>
    createMigrationFinding(
      "first",
      `value ${key}`,
      `${text} Then ${describeSetOption(release)}`,
      formatHelmSetOption(release, key, replacement),
    )
  const reportIgnored = (key: string, text: string) => createMigrationFinding("ignored", `value ${key}`, text)

  if (values["configInline"] && isValueSet(values["configInline"]))
    yield reportRejected(
      "configInline",
      "Convert configInline to custom resources with MetalLB's tool configmaptocrs.",
      "false",
    )

  const { frr, bgpDebounceTimeout } = getObjectAt(values, "speaker")
  if (isValueSet(bgpDebounceTimeout) && getObjectAt(frr)["enabled"] !== true)
    yield reportIgnored(
      "speaker.bgpDebounceTimeout",
      "The BGP debounce timeout has no effect, because it applies only to FRR and speaker.frr.enabled is not true.",
    )

  for (const component of metallbComponents) {
    const image = getObjectAt(values, component, "image")
    const repository = asString(image["repository"])
    const tag = asString(image["tag"])
    const isUpstream = repository === `quay.io/metallb/${component}`
    const isIgnoredTag = /^v0\.1\d\./.test(tag)
    if (isUpstream) yield reportIgnored(`${component}.image`, "Troupe's image is used instead of MetalLB's.")
    else if (isIgnoredTag)
      yield reportIgnored(
        `${component}.image.tag`,
        `Troupe's chart ignores the image tag ${tag}, because it is a MetalLB version.`,
      )
    if (!isUpstream && /metallb[/-](controller|speaker)$/.test(repository))
      yield reportRejected(
        `${component}.image.repository`,
        `The repository ${repository} holds MetalLB's image, not Troupe's. Copy Troupe's image to your registry.`,
        "REGISTRY/troupe",
      )

    const kept = { tag: isUpstream || isIgnoredTag ? undefined : image["tag"], digest: image["digest"] }
    for (const [field, value] of Object.entries(kept))
      if (isValueSet(value))
        yield reportRejected(
          `${component}.image.${field}`,
          `Troupe's chart would use this ${field} of MetalLB's image for Troupe's image. Do without it.`,
          "null",
        )
  }

  const isRoot = release.subchartPath.length === 0
  for (const { key, meant } of findUnknownKeys(values, schema, isRoot))
    if (isRoot && refusedKeys.includes(key))
      yield reportRejected(
        key,
        "Troupe's chart refuses this key. Keep such resources in manifests of your own.",
        "null",
      )
    else if (meant !== undefined && key !== "frr-k8s")
      yield reportRejected(key, `Troupe's chart refuses this key. If you meant ${meant}, set that too.`, "null")
    else yield reportIgnored(key, "This Helm value has no effect, because Troupe's chart does not define it.")

  for (const violation of findViolations(schema, values, ""))
    yield createMigrationFinding("first", `value ${violation.path}`, `This Helm value ${describeViolation(violation)}.`)
  for (const { path, schema: rule } of findViolations(patterns, values, ""))
    yield createMigrationFinding(
      "first",
      `value ${path}`,
      `This Helm value must be ${asString(getObjectAt(rule)["expected"])}.`,
    )
}

/** Returns true if a Helm value is present and is not an empty string, list or map. */
export const isValueSet = (value: unknown): boolean =>
  typeof value === "object" ? Object.keys(value ?? {}).length > 0 : value !== undefined && value !== ""

/** `meant` is the known key that `key` misspells or, in a root chart, that stands one level below it. */
function findUnknownKeys(
  values: unknown,
  { properties }: JsonObject,
  isRoot: boolean,
  path: readonly string[] = [],
): readonly { readonly key: string; readonly meant: string | undefined }[] {
  if (!isObject(values) || !isObject(properties)) return []
  return Object.entries(values).flatMap(([key, value]) => {
    if (Object.hasOwn(properties, key))
      return findUnknownKeys(value, getObjectAt(properties, key), isRoot, [...path, key])
    if (!isValueSet(value) || key.startsWith("x-")) return []
    const below = Object.keys(properties).filter((name) =>
      Object.hasOwn(getObjectAt(properties, name, "properties"), key),
    )
    const isUsed = below.some((name) =>
      includesValue(getObjectAt(values, name)[key] ?? getObjectAt(defaults, ...path, name)[key], value),
    )
    const slip = findNearMiss(key, Object.keys(properties))
    const meant = slip !== undefined ? [slip] : isRoot && !isUsed ? below.map((name) => `${name}.${key}`) : []
    const toKey = (last: string) => [...path, last].join(".")
    return { key: toKey(key), meant: meant.map(toKey).join(" or ") || undefined }
  })
}

const includesValue = (whole: unknown, part: unknown): boolean =>
  isObject(whole) && isObject(part)
    ? Object.entries(part).every(([key, value]) => includesValue(whole[key], value))
    : isDeepStrictEqual(whole, part)
