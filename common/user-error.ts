/** Something a person can act on: printed as one sentence, without a stack, and the exit code is 1. */
export class UserError extends Error {}

/** A mistake on the command line. It is printed with a pointer to the command's help. */
export class UsageError extends UserError {}
