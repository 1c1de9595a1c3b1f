import type { FrrRouter, Neighbour } from "./configuration.ts"

/** RFC 2385 signs with a key of any length; Linux and FRR take 80 octets. */
const maxPasswordLength = 80

const isWord = (text: string): boolean => /^[!-~]+$/.test(text)

/** Returns an error message if a field would break out of its token or line in `frr.conf`, otherwise undefined. */
export function validateFrrNeighbour(
  { at, password, bfdProfile }: Pick<Neighbour, "at" | "password" | "bfdProfile">,
  { vrf }: Pick<FrrRouter, "vrf">,
): string | undefined {
  const words = { interface: at, vrf, bfdProfile }
  for (const [field, text] of Object.entries(words))
    if (text !== undefined && !isWord(text)) return `${field} ${JSON.stringify(text)}: FRR takes ${allowedCharacters}`
  if (password === undefined || (isWord(password) && password.length <= maxPasswordLength)) return undefined
  return `password: FRR takes ${allowedCharacters}, at most ${maxPasswordLength}`
}

const allowedCharacters = "letters, digits and signs of ASCII, without spaces"
