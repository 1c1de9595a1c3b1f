/** A structured logger. */
export interface ApiClientLogger {
  debug(message: string, fields?: Readonly<Record<string, unknown>>): void
  info(message: string, fields?: Readonly<Record<string, unknown>>): void
  warn(message: string, fields?: Readonly<Record<string, unknown>>): void
  error(message: string, fields?: Readonly<Record<string, unknown>>): void
}

/** Discards all messages. */
export const noOpApiClientLogger: ApiClientLogger = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
