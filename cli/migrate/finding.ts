import { omitUndefined } from "../../common/omit-undefined.ts"

/**
 * What becomes of one thing when Troupe takes over. `first`: something is lost or fails unless somebody acts before.
 * `unknown`: it could not be compared. The order is the one in which people read them.
 */
export const fates = ["first", "lost", "ignored", "different", "unknown", "same"] as const
export type Fate = (typeof fates)[number]

export interface MigrationFinding {
  readonly fate: Fate
  /** `ConfigMap metallb-system/bgpextras`, `value speaker.frr.enabled`. */
  readonly what: string
  /** Why, in one or two sentences. */
  readonly text: string
  /** A command that mends it. */
  readonly command?: string
}

export const finding = (fate: Fate, what: string, text: string, command?: string): MigrationFinding =>
  omitUndefined({ fate, what, text, command })
