import { addressSourceCrd } from "./address-source.ts"
import { bfdProfileCrd } from "./bfd-profile.ts"
import { bgpAdvertisementCrd } from "./bgp-advertisement.ts"
import { bgpPeerCrd } from "./bgp-peer.ts"
import { bgpSessionStateCrd } from "./bgp-session-state.ts"
import { communityCrd } from "./community.ts"
import { configurationStateCrd } from "./configuration-state.ts"
import { ipAddressPoolCrd } from "./ip-address-pool.ts"
import { type CustomResourceDefinition, buildCrd } from "./kind.ts"
import { l2AdvertisementCrd } from "./l2-advertisement.ts"
import { serviceReportCrd } from "./service-report.ts"
import { serviceBGPStatusCrd, serviceL2StatusCrd } from "./service-status.ts"
import { silentNodeReportCrd } from "./silent-node-report.ts"

/** All CustomResourceDefinitions, MetalLB's and Troupe's, sorted by plural name. */
export const crds: readonly CustomResourceDefinition[] = [
  addressSourceCrd,
  bfdProfileCrd,
  bgpAdvertisementCrd,
  bgpPeerCrd,
  bgpSessionStateCrd,
  communityCrd,
  configurationStateCrd,
  ipAddressPoolCrd,
  l2AdvertisementCrd,
  serviceBGPStatusCrd,
  serviceL2StatusCrd,
  serviceReportCrd,
  silentNodeReportCrd,
].map(buildCrd)
