import { l2AdvertisementSchema as spec } from "../../config/resources/l2-advertisement.ts"
import { emptyStatusSchema } from "./fields.ts"
import type { CrdSpec } from "./kind.ts"

export const l2AdvertisementCrd: CrdSpec = {
  kind: "L2Advertisement",
  plural: "l2advertisements",
  versions: [
    {
      name: "v1beta1",
      description: "Announces the addresses of pools on the local network, by ARP for IPv4 and NDP for IPv6.",
      isStorage: true,
      properties: { spec, status: emptyStatusSchema("L2Advertisement") },
      columns: [
        { name: "IPAddressPools", path: ".spec.ipAddressPools", type: "string" },
        { name: "IPAddressPool Selectors", path: ".spec.ipAddressPoolSelectors", type: "string" },
        { name: "Interfaces", path: ".spec.interfaces", type: "string" },
        { name: "Node Selectors", path: ".spec.nodeSelectors", type: "string", isWide: true },
      ],
    },
  ],
}
