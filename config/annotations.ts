import { apiGroup } from "../common/api-group.ts"
import type { ConfigurationKind, AddError } from "./validation-error.ts"
import { quoteGoString } from "./go-text.ts"

/** The descriptions of Troupe's annotations, by resource kind. An unlisted annotation with Troupe's prefix is probably a typo. */
export const troupeAnnotations: { readonly [Kind in ConfigurationKind]?: Readonly<Record<string, string>> } = {
  IPAddressPool: {
    [`${apiGroup}/exclude`]: "Excludes these comma-separated addresses, ranges and CIDRs from new assignments.",
    [`${apiGroup}/reservations`]:
      "Reserves addresses for Services by name, as comma-separated entries NAMESPACE/NAME=ADDRESS.",
    [`${apiGroup}/allow-additional-ips`]: "If true, Services may request additional addresses from the pool.",
    [`${apiGroup}/keep-host-bits`]:
      "Sets how many low bits of its address a Service keeps when the pool's ranges are replaced, such as ipv6=64,ipv4=8.",
    [`${apiGroup}/learned`]: "Records the DHCP leases and the IPv6 prefix of an AddressSource. The controller sets it.",
    [`${apiGroup}/replaced-addresses`]:
      "Moves Services from the old to the new address of each pair OLD=NEW. The controller sets it for an AddressSource.",
  },
  L2Advertisement: {
    [`${apiGroup}/election-policy`]:
      "Sets how the node that announces an address is elected: spread (balance the addresses across nodes) or subnet-aware (only nodes in the address's subnet).",
  },
  BGPAdvertisement: {
    [`${apiGroup}/med`]: "Sets the MED (MULTI_EXIT_DISC) of the advertised routes.",
  },
  BGPPeer: {
    [`${apiGroup}/peer-address-from`]:
      "Each node takes peerAddress from default-gateway, default-gateway:INTERFACE, label:KEY or annotation:KEY.",
    [`${apiGroup}/source-address-from`]:
      "Each node takes sourceAddress from subnet:CIDR, interface:NAME, label:KEY or annotation:KEY.",
    [`${apiGroup}/my-asn-from`]: "Each node takes myASN from label:KEY or annotation:KEY.",
    [`${apiGroup}/peer-asn-from`]: "Each node takes peerASN from label:KEY or annotation:KEY.",
    [`${apiGroup}/router-id-from`]:
      "Each node takes routerID from subnet:CIDR, interface:NAME, label:KEY or annotation:KEY.",
    [`${apiGroup}/ttl-security-hops`]: "Limits the number of hops to the BGP peer (TTL security, RFC 5082).",
    [`${apiGroup}/passive`]: "If true, the speaker waits for the BGP peer to open the connection.",
    [`${apiGroup}/listen-port`]: "Sets the TCP port on which the speaker listens for the BGP peer.",
    [`${apiGroup}/import-prefixes`]:
      "The speaker imports the BGP peer's routes that match these prefixes into a kernel routing table.",
    [`${apiGroup}/import-maximum`]: "Limits the number of routes that are imported from the BGP peer.",
    [`${apiGroup}/import-maximum-action`]: "Sets the action if the BGP peer sends too many routes: warn or shutdown.",
    [`${apiGroup}/import-table`]: "Selects the kernel routing table for the routes imported from the BGP peer.",
    [`${apiGroup}/import-sources`]:
      "Packets from these CIDRs, such as the Pod CIDR, also use the routes imported from the BGP peer. By default, only packets from Service addresses use those routes.",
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
  addError(field, `invalid ${name} ${quoteGoString(text)}: must be ${from} to ${to}`)
  return undefined
}

export function readBooleanAnnotation(
  annotations: Readonly<Record<string, string>>,
  name: string,
  addError: AddError,
): boolean {
  const text = annotations[name]
  if (text !== undefined && text !== "true" && text !== "false")
    addError(field, `invalid ${name} ${quoteGoString(text)}: must be "true" or "false"`)
  return text === "true"
}
