import { bfdProfileCrdDescription } from "./bfd-profile.ts"
import { bgpAdvertisementCrdDescription } from "./bgp-advertisement.ts"
import { bgpPeerCrdDescription } from "./bgp-peer.ts"
import { bgpSessionStateCrdDescription } from "./bgp-session-state.ts"
import { communityCrdDescription } from "./community.ts"
import { configurationStateCrdDescription } from "./configuration-state.ts"
import { ipAddressPoolCrdDescription } from "./ip-address-pool.ts"
import { type CustomResourceDefinition, buildCrd } from "./kind.ts"
import { l2AdvertisementCrdDescription } from "./l2-advertisement.ts"
import { serviceReportCrdDescription } from "./service-report.ts"
import { serviceBGPStatusCrdDescription, serviceL2StatusCrdDescription } from "./service-status.ts"
import { silentNodeReportCrdDescription } from "./silent-node-report.ts"

/** All CustomResourceDefinitions, MetalLB's and Troupe's, sorted by plural name. */
export const customResourceDefinitions: readonly CustomResourceDefinition[] = [
  bfdProfileCrdDescription,
  bgpAdvertisementCrdDescription,
  bgpPeerCrdDescription,
  bgpSessionStateCrdDescription,
  communityCrdDescription,
  configurationStateCrdDescription,
  ipAddressPoolCrdDescription,
  l2AdvertisementCrdDescription,
  serviceBGPStatusCrdDescription,
  serviceL2StatusCrdDescription,
  serviceReportCrdDescription,
  silentNodeReportCrdDescription,
].map(buildCrd)
