import type { ConfigurationKind } from "../validation-error.ts"
import { bfdProfileSchema } from "./bfd-profile.ts"
import { bgpAdvertisementSchema } from "./bgp-advertisement.ts"
import { bgpPeerSchema } from "./bgp-peer.ts"
import { communitySchema } from "./community.ts"
import { ipAddressPoolSchema } from "./ip-address-pool.ts"
import { l2AdvertisementSchema } from "./l2-advertisement.ts"
import type { TypedSchema } from "./schema.ts"

/** The `spec` schema of each configuration kind, in the API version that Troupe requests. */
export const specSchemas: Readonly<Record<ConfigurationKind, TypedSchema<Readonly<Record<string, unknown>>>>> = {
  IPAddressPool: ipAddressPoolSchema,
  L2Advertisement: l2AdvertisementSchema,
  BGPAdvertisement: bgpAdvertisementSchema,
  BGPPeer: bgpPeerSchema,
  Community: communitySchema,
  BFDProfile: bfdProfileSchema,
}
