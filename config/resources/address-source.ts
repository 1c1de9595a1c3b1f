import { celRule, selectorListSchema } from "./fields.ts"
import { ipAddressPoolSchema } from "./ip-address-pool.ts"
import {
  arraySchema,
  booleanSchema,
  enumSchema,
  integerSchema,
  objectSchema,
  stringMapSchema,
  stringSchema,
} from "./schema.ts"

export const sourceDefaults = { spare: 2, maximum: 32, prefixLength: 64 } as const
export const maxLeases = 256

const dhcp = objectSchema("Leases IPv4 addresses from the network's DHCP server.", {
  spare: integerSchema({
    default: sourceDefaults.spare,
    minimum: 0,
    maximum: maxLeases,
    description: "The number of unused DHCP leases to keep ready, so that a new Service does not wait.",
  }),
  maximum: integerSchema({
    default: sourceDefaults.maximum,
    minimum: 1,
    maximum: maxLeases,
    description: "The largest number of leases that Troupe takes from the DHCP server.",
  }),
  servers: arraySchema(stringSchema(), {
    maxItems: 8,
    description: "The addresses of the DHCP servers to listen to. Default: the first server that grants a lease.",
  }),
  identity: stringSchema({
    minLength: 1,
    description:
      "Troupe invents a MAC address for each DHCP lease, and computes it from this text. Default: the UID of the namespace kube-system.",
  }),
  sendFromSlotMac: booleanSchema(
    "If true, DHCP packets are sent from the MAC address that Troupe invented for the lease. A switch with DHCP snooping may require this. But a switch with port security may then disable the node's port.",
  ),
})

const routerPrefix = objectSchema(
  "Forms IPv6 addresses from the prefix that the router advertises.",
  {
    hosts: stringSchema("The range of address endings to append to the router's prefix, such as ::100-::1ff."),
    prefixLength: integerSchema({
      default: sourceDefaults.prefixLength,
      minimum: 32,
      maximum: 120,
      description:
        "Each IPv6 address takes this many bits from the router's prefix, and the rest from routerPrefix.hosts. For example, with 56, the prefix 2001:db8:0:1200::/64 and the ending ::5:0:0:0:1 give the address 2001:db8:0:1205::1.",
    }),
  },
  ["hosts"],
)

/** The schema of an AddressSource's `spec`. */
export const addressSourceSchema = objectSchema(
  {
    description: "Where the addresses come from.",
    "x-kubernetes-validations": [
      celRule("has(self.dhcp) || has(self.routerPrefix)", "dhcp or routerPrefix must be set"),
    ],
  },
  {
    dhcp,
    routerPrefix,
    within: arraySchema(stringSchema(), {
      maxItems: 64,
      description:
        "New IP addresses are accepted only inside these CIDRs. By default, Troupe accepts IPv4 addresses in the nodes' subnet, and IPv6 prefixes in the same /32 as the current prefix or a node's address.",
    }),
    interface: stringSchema(
      "The node's interface that leads to the DHCP server and the router. Default: the interface of the default route, or of the node's IP address.",
    ),
    nodeSelectors: selectorListSchema(
      "Selects the nodes that may talk to the DHCP server and the router. Default: all nodes.",
    ),
    pool: objectSchema(
      "The labels, annotations and spec of the pool. Addresses that you list here stay in the pool, together with those from the DHCP server or the router.",
      {
        labels: stringMapSchema("Labels of the pool."),
        annotations: stringMapSchema("Annotations of the pool."),
        ...ipAddressPoolSchema.properties,
      },
    ),
  },
)

const lease = objectSchema(
  {},
  {
    slot: integerSchema({ minimum: 0, description: "The number from which the MAC is derived." }),
    address: stringSchema("The leased address."),
    previous: stringSchema("The slot's address before the server changed it."),
    server: stringSchema("The DHCP server that granted the lease."),
    mac: stringSchema("The MAC under which the server lists the lease. No interface has it."),
    hostname: stringSchema("The name that is sent to the server."),
    leaseSeconds: integerSchema({ minimum: 0, description: "The lease time that the server grants." }),
    expires: stringSchema({ format: "date-time", description: "The lease lasts at least about this long." }),
  },
  ["slot", "address", "server"],
)

const condition = objectSchema(
  {},
  {
    type: stringSchema("Ready: the pool has all the addresses that it should have. Renewed: no lease is overdue."),
    status: enumSchema({ enum: ["True", "False", "Unknown"] }),
    reason: stringSchema("The reason in one CamelCase word."),
    message: stringSchema(),
    lastTransitionTime: stringSchema({ format: "date-time" }),
  },
  ["type", "status", "reason", "message", "lastTransitionTime"],
)

/** The schema of an AddressSource's `status`. */
export const sourceStatusSchema = objectSchema("What the network has given.", {
  node: stringSchema("The node whose speaker reported last."),
  leases: arraySchema(lease, { maxItems: maxLeases, description: "The DHCP leases in the pool." }),
  prefix: stringSchema("The IPv6 prefix in the pool."),
  router: stringSchema("The link-local address of the router that advertises the prefix."),
  conditions: arraySchema(condition, { "x-kubernetes-list-map-keys": ["type"], "x-kubernetes-list-type": "map" }),
})
