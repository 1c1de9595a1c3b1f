import { bgpPeerSchema as v1beta2 } from "../../config/resources/bgp-peer.ts"
import {
  integerSchema,
  stringMapSchema,
  arraySchema,
  objectSchema,
  stringSchema,
} from "../../config/resources/schema.ts"
import { emptyStatusSchema } from "./fields.ts"
import type { PrinterColumn, CrdSpec } from "./kind.ts"

const legacySelector = objectSchema(
  {},
  {
    matchExpressions: arraySchema(
      objectSchema(
        {},
        { key: stringSchema(), operator: stringSchema(), values: arraySchema(stringSchema(), { minItems: 1 }) },
        ["key", "operator", "values"],
      ),
    ),
    matchLabels: stringMapSchema(),
  },
)

const { bfdProfile, ebgpMultiHop, holdTime, keepaliveTime, myASN, nodeSelectors, password } = v1beta2.properties
const { peerASN, peerAddress, routerID, sourceAddress } = v1beta2.properties

const v1beta1 = objectSchema(
  "The settings of the BGP session.",
  {
    bfdProfile,
    ebgpMultiHop,
    holdTime,
    keepaliveTime,
    myASN,
    nodeSelectors: arraySchema(legacySelector, nodeSelectors.description),
    password,
    peerASN,
    peerAddress,
    peerPort: integerSchema({ minimum: 0, maximum: 16384, description: "TCP port of the peer." }),
    routerID,
    sourceAddress,
  },
  ["myASN", "peerASN", "peerAddress"],
)

const columns: readonly PrinterColumn[] = [
  { name: "Address", path: ".spec.peerAddress", type: "string" },
  { name: "ASN", path: ".spec.peerASN", type: "string" },
  { name: "BFD Profile", path: ".spec.bfdProfile", type: "string" },
  { name: "Multi Hops", path: ".spec.ebgpMultiHop", type: "string" },
]

export const bgpPeerCrd: CrdSpec = {
  kind: "BGPPeer",
  plural: "bgppeers",
  hasConversionWebhook: true,
  versions: [
    {
      name: "v1beta1",
      description: "A router with which the nodes establish BGP sessions.",
      isStorage: false,
      deprecationWarning: "v1beta1 is deprecated, please use v1beta2",
      properties: { spec: v1beta1, status: emptyStatusSchema("BGPPeer") },
      columns,
    },
    {
      name: "v1beta2",
      description: "A router with which the nodes establish BGP sessions.",
      isStorage: true,
      properties: { spec: v1beta2, status: emptyStatusSchema("BGPPeer") },
      columns,
    },
  ],
}
