import { gunzipSync } from "node:zlib"
import { parseManifests } from "../../../admin/manifests/parse.ts"
import { isObject, type JsonObject, getObjectAt, parseJson, asString } from "../../../../common/json.ts"
import { findStorageNamespace } from "./flux.ts"
import { type DetectedInstallation, findDaemonContainer } from "../installed.ts"
import { indexByKind } from "../../../../kubernetes/objects.ts"

/** The parts of a Helm release that belong to MetalLB's chart, which may be a subchart. */
export interface HelmRelease {
  readonly name: string
  readonly revision: number
  /** True if Helm 4 applies the release on the server. It then refuses to change a field that another program has written. */
  readonly isServerSide: boolean
  /** True if a deployment tool runs Helm, so that the user changes values in its files. */
  readonly isManaged: boolean
  /** Name of the top-level chart. */
  readonly chart: string
  /** The path from the top-level chart to MetalLB's chart, as subchart names or aliases. Empty if they are the same chart. */
  readonly subchartPath: readonly string[]
  /** The Helm values that Troupe's chart would receive when it replaces MetalLB's chart. */
  readonly values: JsonObject
  /** The objects that MetalLB's chart rendered. `template` is the path of the template file within that chart. */
  readonly objects: readonly { readonly template: string; readonly object: JsonObject }[]
  /** Objects of the parent chart and of its other subcharts. */
  readonly parentObjects: readonly JsonObject[]
}

/** The maximum decompressed size of a Helm release. The Secret that stores the compressed release holds at most 1 MiB. */
const maxBytes = 64 * 1024 * 1024

/** Reads the newest deployed revision of MetalLB's release. Returns undefined if there is none, or if it deploys no speaker. */
export function findHelmRelease(
  objects: readonly JsonObject[],
  installed: DetectedInstallation,
): HelmRelease | undefined {
  if (typeof installed.by !== "object") return undefined
  const name = installed.by.release
  const namespace = findStorageNamespace(objects, installed)
  const [newest] = indexByKind(objects)("Secret")
    .filter(({ type, metadata }) => type === "helm.sh/release.v1" && metadata?.namespace === namespace)
    .map((secret) => ({ secret, labels: secret.metadata?.labels ?? {} }))
    .filter(({ labels }) => labels["name"] === name && labels["status"] === "deployed")
    .sort((a, b) => Number(b.labels["version"]) - Number(a.labels["version"]))

  const record = decodeRecord(newest?.secret.data?.["release"] ?? "")
  const rendered = parseManifests(
    asString(record["manifest"])
      .split(/(?<=^---\n)# Source: /m)
      .map((part) => ({ name: part.slice(0, part.indexOf("\n")), text: `#${part}` })),
  ).manifests
  const speaker = rendered.find(({ object }) => findDaemonContainer(object, "speaker") !== undefined)
  if (speaker === undefined) return undefined

  const [directory = ""] = speaker.file.split("/templates/")
  const [chart = "", ...subchartPath] = directory.split("/charts/")
  const { own = [], parent = [] } = Object.groupBy(rendered, ({ file }) =>
    file.startsWith(`${directory}/`) ? "own" : "parent",
  )
  // If MetalLB is a subchart, read the Helm values that the parent chart sets for it.
  // Helm stores these values merged with MetalLB's defaults, so replace the defaults that differ in Troupe.
  const inherited =
    subchartPath.length === 0 ? {} : withoutChangedDefaults(getObjectAt(record, "chart", "values", ...subchartPath))
  return {
    name,
    revision: Number(newest?.labels["version"]),
    isServerSide: record["apply_method"] === "ssa",
    isManaged: installed.tool !== undefined,
    chart,
    subchartPath,
    values: mergeValues(inherited, getObjectAt(record, "config", ...subchartPath)),
    objects: own.map(({ file, object }) => ({ template: file.slice(directory.length + 1), object })),
    parentObjects: parent.map(({ object }) => object),
  }
}

/** Decodes a release from its Secret. Helm stores gzipped JSON in base64, and the Secret adds its own base64. */
function decodeRecord(data: string): JsonObject {
  try {
    const packed = Buffer.from(Buffer.from(data, "base64").toString("latin1"), "base64")
    return getObjectAt(parseJson(gunzipSync(packed, { maxOutputLength: maxBytes }).toString("utf8")))
  } catch {
    return {}
  }
}

/** Replaces two of MetalLB's default Helm values with Troupe's defaults: turns FRR off, and unsets metrics port 7472. */
function withoutChangedDefaults(values: JsonObject): JsonObject {
  const { metricsPort } = getObjectAt(values, "prometheus")
  // Helm does not record whether the user chose the FRR setting and the metrics port, so assume not.
  // A wrong guess only makes `troupe check` print a needless warning.
  return mergeValues(values, {
    speaker: { frr: { enabled: false } },
    prometheus: metricsPort === 7472 ? { metricsPort: null } : {},
  })
}

function mergeValues(base: JsonObject, overrides: JsonObject): JsonObject {
  const merged = Object.entries(overrides).map(
    ([key, value]) => [key, isObject(value) ? mergeValues(getObjectAt(base, key), value) : value] as const,
  )
  return { ...base, ...Object.fromEntries(merged) }
}
