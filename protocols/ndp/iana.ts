/** The ICMPv6 types of Neighbor Discovery messages (https://www.iana.org/assignments/icmpv6-parameters). */
export const ndpMessageTypes = {
  routerSolicitation: 133,
  routerAdvertisement: 134,
  neighborSolicitation: 135,
  neighborAdvertisement: 136,
} as const
export const ndpOptionTypes = {
  sourceLinkLayerAddress: 1,
  targetLinkLayerAddress: 2,
  prefixInformation: 3,
  nonce: 14,
} as const

/** The IPv6 Next Header value of ICMPv6 (https://www.iana.org/assignments/protocol-numbers). */
export const icmpv6NextHeader = 58
/** The Next Header values of the Hop-by-Hop Options and Destination Options headers (RFC 8200 §4.3, §4.6). */
export const optionHeaders: readonly number[] = [0, 60]
/** The length of the fixed IPv6 header (RFC 8200 §3). */
export const ipv6HeaderLength = 40
