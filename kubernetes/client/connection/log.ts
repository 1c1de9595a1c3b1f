/** A structured logger. */
export interface ClientLog {
  debug(message: string, fields?: Readonly<Record<string, unknown>>): void
  info(message: string, fields?: Readonly<Record<string, unknown>>): void
  warn(message: string, fields?: Readonly<Record<string, unknown>>): void
  error(message: string, fields?: Readonly<Record<string, unknown>>): void
}

/** Discards all messages. */
export const noLog: ClientLog = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
