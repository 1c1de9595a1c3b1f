import { execFileSync } from "node:child_process"
import { createHash } from "node:crypto"
import type { LayerFile } from "../image/layer.ts"

interface Bom {
  readonly metadata: object
  readonly components: readonly object[]
  readonly [field: string]: unknown
}

/** Builds a reproducible CycloneDX SBOM of the npm and Debian packages, without a timestamp or random serial number. */
export function buildSbom(project: string, debianFiles: readonly LayerFile[]): string {
  const npm = ["sbom", "--omit=dev", "--package-lock-only", "--sbom-format=cyclonedx"]
  const sbom = JSON.parse(
    execFileSync("npm", npm, { cwd: project, encoding: "utf8", maxBuffer: 64 * 1024 * 1024 }),
  ) as Bom
  const { timestamp: _, ...metadata } = sbom.metadata as { readonly timestamp?: string }
  const components = [...sbom.components, ...debianFiles.flatMap(toDebianComponents)]
  const serial = createHash("sha256").update(JSON.stringify(components)).digest("hex")
  // A version 8 UUID (RFC 9562 §5.8).
  const uuid = `${serial.slice(0, 8)}-${serial.slice(8, 12)}-8${serial.slice(13, 16)}-8${serial.slice(17, 20)}-${serial.slice(20, 32)}`
  return `${JSON.stringify({ ...sbom, serialNumber: `urn:uuid:${uuid}`, metadata, components }, null, 2)}\n`
}

/** Converts a dpkg status file of the image to an SBOM component. Returns an empty list for any other file. */
function toDebianComponents(file: LayerFile): readonly object[] {
  if (!file.path.startsWith("var/lib/dpkg/status.d/") || !("content" in file)) return []
  const record = Buffer.from(file.content).toString("utf8")
  const readField = (name: string) => new RegExp(`^${name}: (.*)$`, "m").exec(record)?.[1] ?? ""
  const [name, version, architecture] = [readField("Package"), readField("Version"), readField("Architecture")]
  const purl = `pkg:deb/debian/${name}@${encodeURIComponent(version)}?arch=${architecture}`
  return [{ "bom-ref": purl, type: "library", name, version, purl }]
}
