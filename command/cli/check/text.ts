import { toSingleLine } from "../../../common/plain-text.ts"
import type { MigrationCheck } from "./metallb/check.ts"
import { formatFindingSection, type MigrationImpact, migrationImpacts } from "./finding.ts"
import type { DetectedInstallation } from "./installed.ts"
import { uninstallWarning } from "./metallb/next-step.ts"

const titles: Readonly<Record<MigrationImpact, string>> = {
  first: "DO THIS FIRST",
  lost: "LOST",
  ignored: "IGNORED",
  different: "DIFFERENT",
  unknown: "NOT COMPARED",
  same: "THE SAME",
}

/** The check cannot see a tool that only calls `helm`. */
const toolNote = ["If a deployment tool runs Helm for you, change the chart in that tool instead.", uninstallWarning]

/** Formats the result of `troupe check`. */
export function describeCheck({ installed, findings, ready, next, rollback }: MigrationCheck): string {
  const byImpact = Object.groupBy(findings, ({ impact }) => impact)
  const verdict = ready ? "Troupe would work in this cluster." : "Troupe would not work in this cluster as it is."
  const getTitle = (impact: MigrationImpact) =>
    installed === undefined && impact === "different" ? "GOOD TO KNOW" : titles[impact]
  return [
    ...(installed === undefined ? [verdict] : describeInstallation(installed).map(toSingleLine)),
    ...migrationImpacts.flatMap((impact) => formatFindingSection(getTitle(impact), byImpact[impact] ?? [])),
    "",
    ready ? "Nothing was changed. Next step:" : "Nothing was changed. Resolve the findings above before this step:",
    next.replace(/^/gm, "  "),
    ...(rollback === undefined ? [] : ["To go back:", rollback.replace(/^/gm, "  "), "", ...toolNote]),
  ].join("\n")
}

const installMethods = {
  chart: "MetalLB's Helm chart was applied without a Helm release, for example by Argo CD.",
  operator: "MetalLB was installed by the MetalLB Operator.",
  manifests: "MetalLB was installed from plain YAML manifests.",
} as const

function describeInstallation(installed: DetectedInstallation): readonly string[] {
  const { version, namespace, by, bgp, isTroupe, tool } = installed
  if (isTroupe) return [`Troupe ${version} is already running in ${namespace}.`]
  return [
    `MetalLB ${version} runs in namespace ${namespace}.`,
    typeof by === "object" ? `MetalLB was installed as the Helm release ${by.release}.` : installMethods[by],
    `MetalLB's BGP backend is ${bgp}.`,
    ...(tool === undefined ? [] : [`${tool.name} manages MetalLB, and would undo changes by Helm or kubectl.`]),
  ]
}
