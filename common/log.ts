/** A structured logger. */
export interface Log {
  /** False if debug logging is disabled, so that callers can skip building debug messages. */
  readonly isDebugEnabled?: boolean
  debug(message: string, fields?: Readonly<Record<string, unknown>>): void
  info(message: string, fields?: Readonly<Record<string, unknown>>): void
  warn(message: string, fields?: Readonly<Record<string, unknown>>): void
  error(message: string, fields?: Readonly<Record<string, unknown>>): void
}

export type LogSeverity = Exclude<keyof Log, "isDebugEnabled">

/** Discards all messages. */
export const noLog: Log = { debug() {}, info() {}, warn() {}, error() {} }

/**
 * How long after its start a daemon waits for others without a warning. The API server, the controller, its webhook and the other
 * speakers may all be starting too.
 */
export const quietStartMs = 30_000
