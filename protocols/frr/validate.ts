import type { FrrRouter, FrrNeighborConfig } from "./configuration.ts"

/** The maximum length of a TCP MD5 key in Linux and FRR. RFC 2385 sets no limit. */
const maxPasswordLength = 80

const isWord = (text: string): boolean => /^[!-~]+$/.test(text)

/**
 * Returns an error message if a neighbor setting has characters that would corrupt `frr.conf`, such as a newline. Otherwise
 * returns undefined.
 */
export function validateFrrNeighbor(
  { at, password, bfdProfile }: Pick<FrrNeighborConfig, "at" | "password" | "bfdProfile">,
  { vrf }: Pick<FrrRouter, "vrf">,
): string | undefined {
  const words = { interface: at, vrf, bfdProfile }
  for (const [field, text] of Object.entries(words))
    if (text !== undefined && !isWord(text))
      return `FRR requires ${field} ${JSON.stringify(text)} to be printable ASCII without spaces`
  if (password === undefined || (isWord(password) && password.length <= maxPasswordLength)) return undefined
  return `FRR requires the password to be at most ${maxPasswordLength} printable ASCII characters without spaces`
}
