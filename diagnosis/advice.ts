/** Advice in a diagnosis: a sentence without its final period, a command that the user can run, or both. */
export interface Advice {
  readonly text?: string
  readonly run?: string
}
