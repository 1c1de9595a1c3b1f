import { omitUndefined } from "../../../common/omit-undefined.ts"
import { wrapText } from "../../../common/plain-text.ts"
import type { ClusterOptions } from "../../admin/connect/cluster.ts"
import { scopeCommand } from "../../admin/connect/scope.ts"

/**
 * The categories of the results of `troupe check`, in output order. `first` means that the user must act before
 * migrating. `unknown` means that the effect of the migration could not be determined.
 */
export const migrationImpacts = ["first", "lost", "ignored", "different", "unknown", "same"] as const
/** How the migration from MetalLB affects an object or setting. `troupe check` groups its results by this category. */
export type MigrationImpact = (typeof migrationImpacts)[number]

/** One result of `troupe check`. */
export interface MigrationFinding {
  readonly impact: MigrationImpact
  /** The affected object or setting, such as `ConfigMap metallb-system/bgpextras` or `value speaker.frr.enabled`. */
  readonly subject: string
  /** The explanation, in one or two sentences. */
  readonly text: string
  /** A command or Helm option that fixes the reported problem. */
  readonly command?: string
}

/** Creates a finding about a migration from MetalLB. `command` is an optional command that fixes the problem. */
export const createMigrationFinding = (
  impact: MigrationImpact,
  subject: string,
  text: string,
  command?: string,
): MigrationFinding => omitUndefined({ impact, subject, text, command })

/** Formats an empty line, the title and the findings, wrapped at 80 columns. Returns no lines if there are no findings. */
export function formatFindingSection(title: string, findings: readonly MigrationFinding[]): readonly string[] {
  const lines = findings.flatMap(({ subject, text, command }) => [
    ...wrapText(`${subject}: ${text}`, 80, "  ", "    "),
    ...(command === undefined ? [] : [command.replace(/^/gm, "      ")]),
  ])
  return lines.length === 0 ? [] : ["", title, ...lines]
}

/** Applies `scopeCommand` to the command of each finding. */
export const scopeMigrationFindings = (
  findings: readonly MigrationFinding[],
  options: ClusterOptions,
): readonly MigrationFinding[] =>
  findings.map((one) => (one.command === undefined ? one : { ...one, command: scopeCommand(one.command, options) }))
