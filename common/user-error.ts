/** An error that the user can fix. The command prints the message without a stack trace, and exits with status 1. */
export class UserError extends Error {}

/** The user's role does not allow a request. */
export class ForbiddenError extends UserError {}

/** A mistake on the command line. It is printed with a pointer to the command's help. */
export class UsageError extends UserError {}
