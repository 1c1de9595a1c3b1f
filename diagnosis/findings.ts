import { exitCode } from "../common/exit-code.ts"
import { coversPeer } from "../decisions/announcement/route.ts"
import type { HealthFinding } from "./health-finding.ts"
import type { DiagnosisInput } from "./input.ts"
import { listLastResorts } from "./last-resort.ts"
import { pluralize } from "./text.ts"

/** The verdict on a list of findings. */
export interface HealthVerdict {
  readonly state: "works" | "broken" | "unknown"
  /** A few words, such as "No problems found" or "3 problems". */
  readonly headline: string
  readonly exitCode: number
}

/** What the verdict rests on. Each view that sends no traffic shows it beside its headline. It fits 80 columns. */
export const verdictScope = "Based on the cluster's reports. Traffic was not tested: run troupe diagnose."

/** Returns the verdict: exit code 2 if a finding has failed, 1 for a warning or an unknown, and otherwise 0. */
export function judgeFindings(findings: readonly HealthFinding[]): HealthVerdict {
  const { failed, warning, unknown } = Object.groupBy(findings, ({ result }) => result)
  if (failed) return { state: "broken", headline: pluralize(failed.length, "problem"), exitCode: exitCode.failed }
  if (!warning && !unknown) return { state: "works", headline: "No problems found", exitCode: exitCode.ok }
  const headline = warning ? pluralize(warning.length, "warning") : "Not fully checked"
  return { state: "unknown", headline, exitCode: exitCode.unknown }
}

/** Selects the findings about the components, and about the nodes and peers that carry the Service or could take it over. */
export function selectPathFindings(input: DiagnosisInput): readonly HealthFinding[] {
  const { findings, service, pool, announced, endpoints } = input
  if (findings.length === 0) return findings

  const { l2Advertisements = [], bgpAdvertisements = [] } = pool ?? {}
  const isOnPath = (node: string) =>
    node === announced.layer2?.node ||
    [...l2Advertisements, ...bgpAdvertisements].some(({ nodes }) => nodes.has(node)) ||
    endpoints.some(({ nodeName }) => nodeName === node)
  const isUsed = (peer: string) => bgpAdvertisements.some((one) => coversPeer(one, peer))

  function isAboutService({ kind, nodes, pool: name, services }: HealthFinding) {
    // Such a fault can be limited to one address, or to one family of a pool. Only the speakers' verdicts show which.
    const isLastResort = () => listLastResorts(input).some(({ node }) => nodes?.includes(node))
    if (kind === "node-fault") return isLastResort()
    if (kind === "node-not-forwarding")
      return isLastResort() || endpoints.some(({ nodeName = "" }) => nodes?.includes(nodeName))
    if (name === undefined && services === undefined) return true
    return pool?.name.split(",").includes(name ?? "") || services?.includes(service.key)
  }

  return findings
    .filter((finding) => finding.result !== "forbidden" && isAboutService(finding))
    .filter(({ nodes, peer }) => (nodes?.some(isOnPath) ?? true) && (peer === undefined || isUsed(peer)))
}
