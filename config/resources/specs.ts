import type { ConfigurationKind } from "../validation-error.ts"
import { bfdProfile } from "./bfd-profile.ts"
import { bgpAdvertisement } from "./bgp-advertisement.ts"
import { bgpPeer } from "./bgp-peer.ts"
import { community } from "./community.ts"
import { ipAddressPool } from "./ip-address-pool.ts"
import { l2Advertisement } from "./l2-advertisement.ts"
import type { Schema } from "./schema.ts"

/** The schema of each kind's `spec`, in the version that is read. */
export const specs: Readonly<Record<ConfigurationKind, Schema<Readonly<Record<string, unknown>>>>> = {
  IPAddressPool: ipAddressPool,
  L2Advertisement: l2Advertisement,
  BGPAdvertisement: bgpAdvertisement,
  BGPPeer: bgpPeer,
  Community: community,
  BFDProfile: bfdProfile,
}
