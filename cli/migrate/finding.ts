import { omitUndefined } from "../../common/omit-undefined.ts"
import { wrapText } from "../../admin/table.ts"

/**
 * The categories of findings, in output order. `first` requires an action before the migration, and `unknown` could not
 * be compared.
 */
export const migrationImpacts = ["first", "lost", "ignored", "different", "unknown", "same"] as const
/** The category of a finding. */
export type MigrationImpact = (typeof migrationImpacts)[number]

/** One result of `troupe migrate check` or `troupe check --pre`. */
export interface MigrationFinding {
  readonly impact: MigrationImpact
  /** The subject, such as `ConfigMap metallb-system/bgpextras` or `value speaker.frr.enabled`. */
  readonly subject: string
  /** The explanation, in one or two sentences. */
  readonly text: string
  /** A command or Helm option that resolves the finding. */
  readonly command?: string
}

/** Builds a finding from its category, subject, explanation and optional remedy. */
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
    ...(command === undefined ? [] : [`      ${command}`]),
  ])
  return lines.length === 0 ? [] : ["", title, ...lines]
}
