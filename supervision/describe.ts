/** Formats any thrown value as an error message. */
export function describeThrown(error: unknown): string {
  if (error instanceof Error) return error.name === "Error" ? error.message : `${error.name}: ${error.message}`
  try {
    return String(error)
  } catch {
    return "unprintable value"
  }
}
