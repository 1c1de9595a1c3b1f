/** Exit codes of all commands except the daemons. */
export const exitCode = {
  /** The command succeeded, and every check passed. */
  ok: 0,
  /** The command could not complete, for example because of an invalid option, a missing file or a timeout. */
  unknown: 1,
  /** The command found a problem. */
  failed: 2,
} as const
