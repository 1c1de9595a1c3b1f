import { apiGroup } from "../../common/api-group.ts"
import { addressSourceSchema as spec, sourceStatusSchema as status } from "../../config/resources/address-source.ts"
import type { CrdSpec } from "./kind.ts"

export const addressSourceCrd: CrdSpec = {
  group: apiGroup,
  kind: "AddressSource",
  plural: "addresssources",
  versions: [
    {
      name: "v1beta1",
      description:
        "An AddressSource keeps the IPAddressPool of the same name up to date, from DHCP leases or from the router's IPv6 prefix. It needs the flag --address-sources, which the chart value addressSources.enabled sets.",
      isStorage: true,
      properties: { spec, status },
      required: ["spec"],
      columns: [
        { name: "Ready", path: '.status.conditions[?(@.type=="Ready")].status', type: "string" },
        { name: "Reason", path: '.status.conditions[?(@.type=="Ready")].reason', type: "string" },
        { name: "Renewed", path: '.status.conditions[?(@.type=="Renewed")].status', type: "string" },
        { name: "Prefix", path: ".status.prefix", type: "string" },
        { name: "Node", path: ".status.node", type: "string", isWide: true },
      ],
    },
  ],
}
