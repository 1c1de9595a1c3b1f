import { omitUndefined } from "../../common/omit-undefined.ts"

/**
 * The categories of findings, in output order. `first` requires an action before the migration, and `unknown` could not
 * be compared.
 */
export const impacts = ["first", "lost", "ignored", "different", "unknown", "same"] as const
export type Impact = (typeof impacts)[number]

export interface MigrationFinding {
  readonly impact: Impact
  /** `ConfigMap metallb-system/bgpextras`, `value speaker.frr.enabled`. */
  readonly subject: string
  /** The explanation, in one or two sentences. */
  readonly text: string
  /** A command or Helm option that resolves the finding. */
  readonly command?: string
}

export const finding = (impact: Impact, subject: string, text: string, command?: string): MigrationFinding =>
  omitUndefined({ impact, subject, text, command })
