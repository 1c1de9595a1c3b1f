import { apiGroup } from "../common/api-group.ts"
import type { ConfigurationKind, AddError } from "./validation-error.ts"
import { quote } from "./go-text.ts"

/** Troupe's annotations by kind, each with a description. Any other one with the same prefix is probably a typo. */
export const troupeAnnotations: { readonly [Kind in ConfigurationKind]?: Readonly<Record<string, string>> } = {
  IPAddressPool: {
    [`${apiGroup}/exclude`]: "addresses, ranges and CIDRs that are never newly assigned, separated by commas",
    [`${apiGroup}/probe-before-assign`]: "true: probe each address with ARP or NDP, and skip it if a host answers",
  },
  L2Advertisement: {
    [`${apiGroup}/election-policy`]: "who leads for an address: sticky, spread, subnet-aware",
  },
  BGPAdvertisement: {
    [`${apiGroup}/med`]: "MULTI_EXIT_DISC of its routes",
    [`${apiGroup}/as-path-prepend`]: "how often our AS number stands in the AS path beyond once",
  },
  BGPPeer: {
    [`${apiGroup}/ttl-security-hops`]: "TTL security (RFC 5082): the peer is at most so many hops away",
    [`${apiGroup}/passive`]: "wait for the peer to connect, and do not connect",
    [`${apiGroup}/listen-port`]: "the port on which it may connect",
    [`${apiGroup}/tcp-ao-secret`]: "TCP-AO (RFC 5925): the Secret with its key",
    [`${apiGroup}/tcp-ao-key-id`]: "its KeyID, for what is sent and what is received",
    [`${apiGroup}/tcp-ao-receive-key-id`]: "another KeyID for what is received",
    [`${apiGroup}/tcp-ao-algorithm`]: "hmac-sha-1-96 or aes-128-cmac-96",
    [`${apiGroup}/import-prefixes`]: "take these routes from the peer into a kernel table",
    [`${apiGroup}/import-maximum`]: "so many at most",
    [`${apiGroup}/import-maximum-action`]: "warn, or shutdown, when there are more",
    [`${apiGroup}/import-table`]: "the kernel table",
    [`${apiGroup}/import-sources`]: "whose packets use it too, such as the Pods' network",
  },
}

const field = "metadata.annotations"

/** Parses a decimal integer annotation within a range. Returns undefined if it is absent or invalid. */
export function readIntegerAnnotation(
  annotations: Readonly<Record<string, string>> | undefined,
  name: string,
  { from, to }: { readonly from: number; readonly to: number },
  addError: AddError,
): number | undefined {
  const text = annotations?.[name]
  if (text === undefined) return undefined
  const value = /^(0|[1-9]\d{0,9})$/.test(text) ? Number(text) : -1
  if (value >= from && value <= to) return value
  addError(field, `invalid ${name} ${quote(text)}: must be ${from} to ${to}`)
  return undefined
}
