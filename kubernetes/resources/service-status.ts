import { celRule } from "../../config/resources/fields.ts"
import { arraySchema, objectSchema, stringSchema } from "../../config/resources/schema.ts"
import { emptyObjectSchema } from "./fields.ts"
import type { PrinterColumn, CrdSpec } from "./kind.ts"

/** Returns the schema of a string field that cannot be changed. */
const immutableField = (description: string) =>
  stringSchema({ description, "x-kubernetes-validations": [celRule("self == oldSelf", "Value is immutable")] })

const identity = {
  node: immutableField("The announcing node."),
  serviceName: immutableField("Name of the Service."),
  serviceNamespace: immutableField("Namespace of the Service."),
}

const l2Status = objectSchema("The node and the interfaces that receive the traffic of the Service.", {
  interfaces: arraySchema(
    objectSchema({}, { name: stringSchema("Name of the interface.") }),
    "The interfaces that answer ARP and NDP requests for the Service's address. Empty means all interfaces of the node.",
  ),
  ...identity,
})

const bgpStatus = objectSchema("The BGP peers to which the node announces the Service.", {
  ...identity,
  peers: arraySchema(stringSchema(), "BGPPeers to which the route is advertised, sorted."),
})

const defineColumns = (node: string): readonly PrinterColumn[] => [
  { name: node, path: ".status.node", type: "string" },
  { name: "Service Name", path: ".status.serviceName", type: "string" },
  { name: "Service Namespace", path: ".status.serviceNamespace", type: "string" },
]

export const serviceL2StatusCrd: CrdSpec = {
  kind: "ServiceL2Status",
  plural: "servicel2statuses",
  versions: [
    {
      name: "v1beta1",
      description: "Shows which node receives the traffic of a Service in layer 2 mode. Written by speakers.",
      isStorage: true,
      properties: { spec: emptyObjectSchema(), status: l2Status },
      columns: defineColumns("Allocated Node"),
    },
  ],
}

export const serviceBGPStatusCrd: CrdSpec = {
  kind: "ServiceBGPStatus",
  plural: "servicebgpstatuses",
  versions: [
    {
      name: "v1beta1",
      description: "The BGP peers to which a node announces a Service. Written by speakers.",
      isStorage: true,
      properties: { spec: emptyObjectSchema(), status: bgpStatus },
      columns: defineColumns("Node"),
    },
  ],
}
