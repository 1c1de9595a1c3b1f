import type { ConfigurationKind } from "../validation-error.ts"
import { bfdProfileSchema } from "./bfd-profile.ts"
import { bgpAdvertisementSchema } from "./bgp-advertisement.ts"
import { bgpPeerSchema } from "./bgp-peer.ts"
import { communitySchema } from "./community.ts"
import { ipAddressPoolSchema } from "./ip-address-pool.ts"
import { l2AdvertisementSchema } from "./l2-advertisement.ts"
import { integerSchema, type SchemaOptions, type TypedSchema } from "./schema.ts"

/** The `spec` schema of each configuration kind, in the API version that Troupe requests. */
export const specSchemas: Readonly<Record<ConfigurationKind, TypedSchema<Readonly<Record<string, unknown>>>>> = {
  IPAddressPool: ipAddressPoolSchema,
  L2Advertisement: l2AdvertisementSchema,
  BGPAdvertisement: bgpAdvertisementSchema,
  BGPPeer: bgpPeerSchema,
  Community: communitySchema,
  BFDProfile: bfdProfileSchema,
}

/**
 * The schemas by which a stored resource is read. They differ from the CRDs where an API server holds a value that MetalLB uses.
 */
export const storedSchemas: typeof specSchemas = {
  ...specSchemas,
  // LOCAL_PREF is unsigned (RFC 4271 §4.3). MetalLB's CRD says int32, which Kubernetes 1.34 does not yet enforce.
  BGPAdvertisement: withLimits(bgpAdvertisementSchema, "localPref", { minimum: 0, maximum: 2 ** 32 - 1 }),
  // MetalLB's CRD admitted 0, the default port, before 0.15. An upgrade of the CRD changes no stored object.
  BGPPeer: withLimits(bgpPeerSchema, "peerPort", { minimum: 0, maximum: 16_384 }),
}

function withLimits(
  schema: (typeof specSchemas)[ConfigurationKind],
  field: string,
  limits: SchemaOptions,
): typeof schema {
  return { ...schema, properties: { ...schema.properties, [field]: integerSchema(limits) } }
}
