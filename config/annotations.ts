import { apiGroup } from "../common/api-group.ts"
import type { ConfigurationKind, ValidationErrorCallback } from "./validation-error.ts"
import { quoteStringLikeGo } from "./go-text.ts"

/** The descriptions of Troupe's annotations, by resource kind. An unlisted annotation with Troupe's prefix is probably a typo. */
export const annotationDescriptionsByKind: { readonly [Kind in ConfigurationKind]?: Readonly<Record<string, string>> } =
  {
    IPAddressPool: {
      [`${apiGroup}/exclude`]: "comma-separated addresses, ranges and CIDRs to exclude from new assignments",
      [`${apiGroup}/probe-before-assign`]: "if true, addresses that already answer ARP or NDP are not assigned",
    },
    L2Advertisement: {
      [`${apiGroup}/election-policy`]: "policies for electing the announcing node (sticky, spread, subnet-aware)",
    },
    BGPAdvertisement: {
      [`${apiGroup}/med`]: "MED (MULTI_EXIT_DISC) of the advertised routes",
      [`${apiGroup}/as-path-prepend`]: "number of times to prepend the local ASN to the AS path",
    },
    BGPPeer: {
      [`${apiGroup}/ttl-security-hops`]: "maximum number of hops to the peer (TTL security, RFC 5082)",
      [`${apiGroup}/passive`]: "if true, the speaker does not connect to the BGP peer, but waits for it to connect",
      [`${apiGroup}/listen-port`]: "TCP port on which the speaker listens for the BGP peer",
      [`${apiGroup}/tcp-ao-secret`]: "name of the Secret that holds the TCP-AO key (RFC 5925)",
      [`${apiGroup}/tcp-ao-key-id`]: "TCP-AO KeyID for sent and received segments",
      [`${apiGroup}/tcp-ao-receive-key-id`]: "TCP-AO KeyID for received segments, if it differs from tcp-ao-key-id",
      [`${apiGroup}/tcp-ao-algorithm`]: "hmac-sha-1-96 or aes-128-cmac-96",
      [`${apiGroup}/import-prefixes`]: "prefixes to import from the peer into a kernel routing table",
      [`${apiGroup}/import-maximum`]: "maximum number of routes to import from the BGP peer",
      [`${apiGroup}/import-maximum-action`]: "what to do if the peer sends too many routes (warn or shutdown)",
      [`${apiGroup}/import-table`]: "ID of the kernel routing table for the routes imported from the BGP peer",
      [`${apiGroup}/import-sources`]: "source CIDRs that use the imported BGP routes, in addition to Service addresses",
    },
  }

const field = "metadata.annotations"

/** Parses a decimal integer annotation within a range. Returns undefined if it is absent or invalid. */
export function readIntegerAnnotation(
  annotations: Readonly<Record<string, string>> | undefined,
  name: string,
  { from, to }: { readonly from: number; readonly to: number },
  addError: ValidationErrorCallback,
): number | undefined {
  const text = annotations?.[name]
  if (text === undefined) return undefined
  const value = /^(0|[1-9]\d{0,9})$/.test(text) ? Number(text) : -1
  if (value >= from && value <= to) return value
  addError(field, `invalid ${name} ${quoteStringLikeGo(text)}: must be ${from} to ${to}`)
  return undefined
}
