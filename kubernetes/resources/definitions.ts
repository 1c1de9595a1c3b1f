import { bfdProfileKind } from "./bfd-profile.ts"
import { bgpAdvertisementKind } from "./bgp-advertisement.ts"
import { bgpPeerKind } from "./bgp-peer.ts"
import { bgpSessionStateKind } from "./bgp-session-state.ts"
import { communityKind } from "./community.ts"
import { configurationStateKind } from "./configuration-state.ts"
import { ipAddressPoolKind } from "./ip-address-pool.ts"
import { type CustomResourceDefinition, buildCrd } from "./kind.ts"
import { l2AdvertisementKind } from "./l2-advertisement.ts"
import { serviceReportKind } from "./service-report.ts"
import { serviceBGPStatusKind, serviceL2StatusKind } from "./service-status.ts"
import { silentNodeReportKind } from "./silent-node-report.ts"

/** All CustomResourceDefinitions, MetalLB's and Troupe's, sorted by plural name. */
export const customResourceDefinitions: readonly CustomResourceDefinition[] = [
  bfdProfileKind,
  bgpAdvertisementKind,
  bgpPeerKind,
  bgpSessionStateKind,
  communityKind,
  configurationStateKind,
  ipAddressPoolKind,
  l2AdvertisementKind,
  serviceBGPStatusKind,
  serviceL2StatusKind,
  serviceReportKind,
  silentNodeReportKind,
].map(buildCrd)
