import type {
  BGPAdvertisementSpec,
  BGPPeerSpec,
  CommunitySpec,
  ConfigResources,
  IPAddressPoolSpec,
  L2AdvertisementSpec,
  ParsedNode,
  ParsedResource,
} from "../../config/objects.ts"

export const nothing: ConfigResources = {
  pools: [],
  l2Advertisements: [],
  bgpAdvertisements: [],
  peers: [],
  communities: [],
  nodes: [],
  namespaces: [],
}

const resource =
  <S>() =>
  (name: string, spec: S, labels: Readonly<Record<string, string>> = {}): ParsedResource<S> => ({
    name,
    labels,
    spec,
  })

export const poolNamed = resource<IPAddressPoolSpec>()
export const l2Named = resource<L2AdvertisementSpec>()
export const bgpNamed = resource<BGPAdvertisementSpec>()
export const peerNamed = resource<BGPPeerSpec>()
export const communityNamed = resource<CommunitySpec>()

export const node = (name: string, labels: Readonly<Record<string, string>> = {}): ParsedNode => ({
  name,
  labels,
  networkUnavailable: false,
  internalIPs: [],
})
