import { ipAddressPoolSchema as spec } from "../../config/resources/ip-address-pool.ts"
import { integerSchema, objectSchema } from "../../config/resources/schema.ts"
import type { CrdSpec } from "./kind.ts"

// Returns the schema of an address counter. It is an int64, because the count of an IPv6 pool can reach 2⁶³−1.
const counterField = (description: string) => integerSchema({ format: "int64", description })

const status = objectSchema(
  "How full the pool is.",
  {
    assignedIPv4: counterField("IPv4 addresses in use."),
    assignedIPv6: counterField("IPv6 addresses in use."),
    availableIPv4: counterField("IPv4 addresses still free."),
    availableIPv6: counterField("IPv6 addresses still free."),
  },
  ["assignedIPv4", "assignedIPv6", "availableIPv4", "availableIPv6"],
)

export const ipAddressPoolCrd: CrdSpec = {
  kind: "IPAddressPool",
  plural: "ipaddresspools",
  versions: [
    {
      name: "v1beta1",
      description: "A pool of addresses for Services of type LoadBalancer.",
      isStorage: true,
      properties: { spec, status },
      required: ["spec"],
      columns: [
        { name: "Auto Assign", path: ".spec.autoAssign", type: "boolean" },
        { name: "Avoid Buggy IPs", path: ".spec.avoidBuggyIPs", type: "boolean" },
        { name: "Addresses", path: ".spec.addresses", type: "string" },
      ],
    },
  ],
}
