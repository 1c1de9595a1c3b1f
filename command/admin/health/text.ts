import { shell, toSingleLine, wrapText } from "../../../common/plain-text.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { judgeFindings } from "../../../diagnosis/findings.ts"
import { toSentence } from "../../../diagnosis/text.ts"
import type { ClusterOptions } from "../connect/cluster.ts"
import { scopeCommand } from "../connect/scope.ts"

/** Formats the findings by result, each with its fix. Returns an empty string if there are none. */
export function describeFindings(
  findings: readonly HealthFinding[],
  width: number,
  cluster: ClusterOptions = {},
): string {
  const titles = {
    failed: `${judgeFindings(findings).headline} found:`,
    warning: "Warnings:",
    unknown: "Could not be checked:",
    forbidden: "Not checked with your permissions:",
  }
  return Object.entries(titles)
    .flatMap(([result, title]) => {
      const lines = findings
        .filter((finding) => finding.result === result)
        .flatMap((finding) => describe(finding, width, cluster))
      return lines.length === 0 ? [] : [title, ...lines]
    })
    .join("\n")
}

function describe(
  { message, fix = [], services, nodes, result }: HealthFinding,
  width: number,
  cluster: ClusterOptions,
): readonly string[] {
  const [service] = result === "failed" && nodes === undefined ? (services ?? []) : []
  const advice = service === undefined ? fix : [{ run: scopeCommand(shell`troupe diagnose ${service}`, cluster) }]
  // The first line is not wrapped, so that it can be searched for.
  return [
    `  ${toSentence(toSingleLine(message))}`,
    // The text may say when not to run its command.
    ...advice.flatMap(({ text, run }) => [
      ...(text === undefined
        ? []
        : wrapText(run === undefined ? toSentence(text) : `${text}:`, width, "    - ", "      ")),
      ...(run === undefined ? [] : [`      ${run}`]),
    ]),
  ]
}
