import { Compile } from "typebox/schema"
import schema from "../../deploy/chart/values.schema.json" with { type: "json" }
import { isObject, type JsonObject, objectAt, textOf } from "../../kubernetes/client/json.ts"
import { finding, type MigrationFinding } from "./finding.ts"
import { components } from "./installed.ts"
import type { Release } from "./release.ts"

/** Returns the Helm option that sets a value of Troupe's chart in this release. */
export function setOption({ subchartPath }: Release, key: string, value: string): string {
  const assignment = `${[...subchartPath, key].join(".")}=${value.replaceAll(",", "\\,")}`
  return `--set ${/^[\w./=-]+$/.test(assignment) ? assignment : `'${assignment.replaceAll("'", "'\\''")}'`}`
}

/** Lists the values that Troupe's chart rejects or ignores, by the rules of its `refusals/values.yaml` and `NOTES.txt`. */
export function* valueFindings(release: Release): Iterable<MigrationFinding> {
  const { values } = release
  const rejected = (key: string, text: string, replacement: string) =>
    finding(
      "first",
      `value ${key}`,
      `${text} Then add this option to the upgrade:`,
      setOption(release, key, replacement),
    )
  const ignored = (key: string, text: string) => finding("ignored", `value ${key}`, text)

  if (values["configInline"] && isSet(values["configInline"]))
    yield rejected("configInline", "Convert it to resources with troupe migrate configmap.", "false")
  const { frr, bgpDebounceTimeout } = objectAt(values, "speaker")
  const { enabled, external } = objectAt(values, "frrk8s")
  if (enabled === true && external !== true) yield ignored("frrk8s.enabled", "The speakers have BGP built in.")
  if (isSet(bgpDebounceTimeout) && objectAt(frr)["enabled"] !== true)
    yield ignored("speaker.bgpDebounceTimeout", "There is no FRR to reload.")
  for (const component of components) {
    const image = objectAt(values, component, "image")
    const [repository, tag] = [textOf(image["repository"]), textOf(image["tag"])]
    const isUpstream = repository === `quay.io/metallb/${component}`
    if (isUpstream) yield ignored(`${component}.image`, "Troupe's image is used instead.")
    else if (/^v0\.1\d\./.test(tag)) yield ignored(`${component}.image.tag`, `${tag} is a tag of MetalLB's image.`)
    if (!isUpstream && /metallb[/-](controller|speaker)$/.test(repository))
      yield rejected(
        `${component}.image.repository`,
        `${repository} is a mirror of MetalLB's image. Copy Troupe's image to your registry.`,
        "REGISTRY/troupe",
      )
  }
  for (const key of unknownKeys(values, schema)) yield ignored(key, "Troupe's chart has no such value.")
  const [, errors] = Compile(schema as object).Errors(values)
  for (const { instancePath, message } of errors)
    yield finding("first", `value ${instancePath.slice(1).replaceAll("/", ".")}`, `It ${message}.`)
}

/** Returns false for an absent value, and for an empty text, list or map. */
export const isSet = (value: unknown): boolean =>
  typeof value === "object" ? Object.keys(value ?? {}).length > 0 : value !== undefined && value !== ""

function unknownKeys(values: unknown, { properties }: JsonObject): readonly string[] {
  if (!isObject(values) || !isObject(properties)) return []
  return Object.entries(values).flatMap(([key, value]) => {
    if (Object.hasOwn(properties, key))
      return unknownKeys(value, objectAt(properties, key)).map((inner) => `${key}.${inner}`)
    return isSet(value) && !key.startsWith("x-") ? [key] : []
  })
}
