import { bgpAdvertisementSchema as spec } from "../../config/resources/bgp-advertisement.ts"
import { emptyStatusSchema } from "./fields.ts"
import type { CrdSpec } from "./kind.ts"

export const bgpAdvertisementCrd: CrdSpec = {
  kind: "BGPAdvertisement",
  plural: "bgpadvertisements",
  versions: [
    {
      name: "v1beta1",
      description: "Announces the addresses of pools to BGP peers.",
      isStorage: true,
      properties: { spec, status: emptyStatusSchema("BGPAdvertisement") },
      columns: [
        { name: "IPAddressPools", path: ".spec.ipAddressPools", type: "string" },
        { name: "IPAddressPool Selectors", path: ".spec.ipAddressPoolSelectors", type: "string" },
        { name: "Peers", path: ".spec.peers", type: "string" },
        { name: "Node Selectors", path: ".spec.nodeSelectors", type: "string", isWide: true },
      ],
    },
  ],
}
