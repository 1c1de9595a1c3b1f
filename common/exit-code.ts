/** What every command for people ends with. */
export const exitCode = {
  /** All is as it should be. */
  fine: 0,
  /** It could not look: a wrong option, a missing file, no answer. */
  unknown: 1,
  /** It has looked, and something is wrong. */
  wrong: 2,
} as const
