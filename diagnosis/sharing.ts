import { quoteText } from "../common/plain-text.ts"
import type { ParsedService } from "../config/objects.ts"
import { describeCause } from "../decisions/allocation/reasons.ts"
import { getSharingConstraints, parseCurrentAddresses } from "../decisions/allocation/request.ts"
import { checkSharing } from "../decisions/allocation/sharing.ts"
import { formatList } from "./text.ts"

/** Warns if a Service has a sharing key, but an address to itself although another of `services` has that key. */
export function findSharingWarnings(service: ParsedService, services: Iterable<ParsedService>): readonly string[] {
  const terms = getSharingConstraints(service)
  const own = parseCurrentAddresses(service)
  if (terms.sharing === "" || own.length === 0) return []
  const partners = [...services].filter(
    (other) =>
      other.key !== service.key && other.ingress.length > 0 && getSharingConstraints(other).sharing === terms.sharing,
  )
  if (partners.some((other) => parseCurrentAddresses(other).some((address) => own.includes(address)))) return []

  const key = `the sharing key ${quoteText(terms.sharing)}`
  const [partner] = partners
  if (partner === undefined) return [`${key} shares nothing, because no other Service with an address has it`]
  const [address] = parseCurrentAddresses(partner)
  const users = partners.filter((other) => parseCurrentAddresses(other)[0] === address).map(getSharingConstraints)
  const refusal = address && checkSharing(terms, address, users)
  const advice = refusal
    ? `They cannot share it: ${describeCause(refusal)}`
    : "A key only allows sharing. To share, request the same address in both Services"
  return [
    `${partner.key} has ${key} too, but another address (${formatList(parseCurrentAddresses(partner))}). ${advice}`,
  ]
}
