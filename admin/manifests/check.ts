import { compile } from "../../config/compile.ts"
import type { ConfigurationFacts, NodeFacts } from "../../config/facts.ts"
import type { ConfigurationFault } from "../../config/fault.ts"
import { type Mode, modeNotes } from "../../config/modes.ts"
import { objectAt, textOf } from "../../kubernetes/client/json.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { checkNamespace, checkObject } from "./check-object.ts"
import { clusterFacts } from "./facts.ts"
import { idOf, idText, isOurs, keyOfId, type ObjectId } from "./objects.ts"
import type { Manifest, Parsed } from "./parse.ts"
import type { Unrendered } from "./unrendered.ts"
import { doubts } from "./doubts.ts"

export interface Finding {
  readonly severity: "error" | "warning"
  /** Absent: the object is the cluster's. */
  readonly file?: string
  readonly line?: number
  /** `IPAddressPool metallb-system/blue`. */
  readonly object?: string
  readonly field?: string
  /** The rule in words; MetalLB's where it has any. */
  readonly text: string
}

export interface CheckReport {
  readonly valid: boolean
  readonly mode: Mode
  /** How many resources of `metallb.io` were checked. */
  readonly resources: number
  /** How many patches and objects with variables could not be checked fully. */
  readonly unrendered: number
  /** In the order of files and lines. */
  readonly findings: readonly Finding[]
}

export interface CheckOptions {
  readonly mode: Mode
  /** Where the resources live. */
  readonly home: string
  /** Secrets and everything else that resources may name is among the objects. */
  readonly complete: boolean
  /** Documents that were left out. References may lead to them, so missing objects are not reported. */
  readonly unrendered?: readonly Unrendered[]
}

/** A resource and where it was written down; what comes from the cluster has no file. */
export type Checked = Omit<Manifest, "file"> & { readonly file?: string }

/**
 * Everything that is wrong: files that are no manifests, objects that an API server would refuse, and the configuration
 * as a whole, as the daemons would read it.
 */
export function checkManifests(
  manifests: readonly Checked[],
  faults: Parsed["faults"],
  { mode, home, complete, unrendered = [] }: CheckOptions,
): CheckReport {
  const findings: Finding[] = faults.map((fault) => ({ severity: "error", ...fault }))
  for (const { errors, ...warning } of unrendered)
    findings.push(
      { severity: "warning", ...warning },
      ...errors.map((error): Finding => ({ severity: "error", ...error })),
    )
  const isPartial = unrendered.length > 0
  const known = new Map<string, Checked>()
  for (const manifest of manifests) {
    const id = idOf(manifest.object, home)
    const { faults, warnings, readable } = checkObject(manifest.object)
    for (const { path, text } of faults) findings.push(finding("error", manifest, home, path, text))
    for (const { path, text } of warnings) findings.push(finding("warning", manifest, home, path, text))
    const ours = isOurs(manifest.object)
    for (const { path, text } of checkNamespace(manifest.object, home))
      findings.push(finding("error", manifest, home, path, text))
    const before = known.get(keyOfId(id))
    if (before !== undefined && ours) {
      const where = before.file === undefined ? "" : `, first at ${before.file}:${before.lineOf("")}`
      findings.push(finding("error", manifest, home, "", `defined twice${where}`))
    }
    if (readable) known.set(keyOfId(id), manifest)
  }
  const facts = clusterFacts(new Map([...known].map(([key, { object }]) => [key, object])), home, true).configuration
  const at = (id: ObjectId) => known.get(keyOfId(id))
  for (const fault of configurationFaults(facts, mode, home))
    if (!(isPartial && fault.transient)) findings.push(ofConfiguration(fault, at, home, complete))
  for (const doubt of [...(isPartial ? [] : doubts(facts)), ...modeNotes(mode, facts)]) {
    const manifest = at({ ...doubt.object, namespace: home })
    findings.push(finding("warning", manifest, home, doubt.field, doubt.text, doubt.object, specPath(doubt.field)))
  }
  for (const manifest of manifests)
    if (isOldConfiguration(manifest)) {
      const text = "MetalLB's configuration before 0.13, which nobody reads any more: see troupe migrate configmap"
      findings.push(finding("warning", manifest, home, "", text))
    } else if (isTextForFrr(manifest, home) && mode !== "frr")
      findings.push(finding("warning", manifest, home, "data.extras", "configuration for FRR: it does nothing here"))
  return {
    valid: findings.every(({ severity }) => severity === "warning"),
    mode,
    resources: manifests.filter(({ object }) => isOurs(object)).length,
    unrendered: unrendered.length,
    findings: findings.toSorted(inFileOrder),
  }
}

function ofConfiguration(
  fault: ConfigurationFault,
  at: (id: ObjectId) => Checked | undefined,
  home: string,
  complete: boolean,
): Finding {
  const { object, field, text, transient = false, other } = fault
  const missing = transient && !complete
  const hint = missing ? "\nit is not among what was checked: with --kubeconfig the cluster is asked too" : ""
  // Passwords are seldom kept beside the resources.
  const ofSecret = field === "passwordSecret" || field === "metadata.annotations"
  const severity = missing && ofSecret ? "warning" : "error"
  const blamed = at({ ...object, namespace: home })
  if (other === undefined)
    return finding(severity, blamed, home, field ?? "", `${text}${hint}`, object, specPath(field))
  // Two that exclude each other. The one in a file is told first: that is the one that somebody is writing.
  const second = at({ kind: object.kind, namespace: home, name: other })
  const [first, rest] = blamed?.file === undefined && second?.file !== undefined ? [second, blamed] : [blamed, second]
  const named = rest === undefined ? { ...object, name: other } : idOf(rest.object, home)
  const where = rest?.file === undefined ? "in the cluster" : `${rest.file}:${rest.lineOf(specPath(field))}`
  const both = `${text}\nthe other one is ${idText({ ...named, namespace: home })}, ${where}`
  return finding(severity, first, home, field ?? "", both, object, specPath(field))
}

/**
 * Files seldom hold Nodes. Without one no two advertisements meet, so rules about nodes are asked a second time with a
 * node that has no labels.
 */
function configurationFaults(facts: ConfigurationFacts, mode: Mode, namespace: string): readonly ConfigurationFault[] {
  const nodes: readonly NodeFacts[] = [{ name: "any", labels: {}, networkUnavailable: false, internalIPs: [] }]
  const first = compile(facts, { mode, namespace })
  const second = facts.nodes.length > 0 ? first : compile({ ...facts, nodes }, { mode, namespace })
  const found = [...(first.ok ? [] : first.error), ...(second.ok ? [] : second.error)]
  const seen = new Set<string>()
  return found.filter(({ object, text }) => {
    const key = `${object.kind} ${object.name} ${text}`
    return seen.size !== seen.add(key).size
  })
}

const specPath = (field: string | undefined): string =>
  field === undefined || field === ""
    ? ""
    : field === "name"
      ? "metadata.name"
      : field.startsWith("metadata.")
        ? field
        : `spec.${field}`

function finding(
  severity: Finding["severity"],
  manifest: Checked | undefined,
  home: string,
  field: string,
  text: string,
  named?: { readonly kind: string; readonly name: string },
  path = field,
): Finding {
  const id = manifest ? idOf(manifest.object, home) : named && { ...named, namespace: home }
  const file = manifest?.file
  return omitUndefined({
    severity,
    file,
    line: file === undefined ? undefined : (manifest?.lineOf(path) ?? 1),
    object: id && idText(id),
    field: field === "" ? undefined : path,
    text,
  })
}

function isOldConfiguration({ object }: Checked): boolean {
  const config = textOf(objectAt(object, "data")["config"])
  return object["kind"] === "ConfigMap" && /^[ \t]*address-pools:/m.test(config)
}

/** MetalLB's speaker in FRR mode adds it to what it makes of the resources. */
function isTextForFrr({ object }: Checked, home: string): boolean {
  const { kind, namespace, name } = idOf(object, home)
  if (kind !== "ConfigMap" || name !== "bgpextras" || namespace !== home) return false
  return textOf(objectAt(object, "data")["extras"]).trim() !== ""
}

function inFileOrder(a: Finding, b: Finding): number {
  const [one = "", other = ""] = [a.file, b.file]
  return one === other ? (a.line ?? 0) - (b.line ?? 0) : one < other ? -1 : 1
}
