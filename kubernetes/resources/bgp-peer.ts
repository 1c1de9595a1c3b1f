import { bgpPeer as v1beta2 } from "../../config/resources/bgp-peer.ts"
import { integer, labels, list, object, text } from "../../config/resources/schema.ts"
import { noStatus } from "./fields.ts"
import type { PrinterColumn, ResourceKind } from "./kind.ts"

const legacySelector = object(
  {},
  {
    matchExpressions: list(
      object({}, { key: text(), operator: text(), values: list(text(), { minItems: 1 }) }, [
        "key",
        "operator",
        "values",
      ]),
    ),
    matchLabels: labels(),
  },
)

const { bfdProfile, ebgpMultiHop, holdTime, keepaliveTime, myASN, nodeSelectors, password } = v1beta2.properties
const { peerASN, peerAddress, routerID, sourceAddress } = v1beta2.properties

const v1beta1 = object(
  "The settings of the BGP session.",
  {
    bfdProfile,
    ebgpMultiHop,
    holdTime,
    keepaliveTime,
    myASN,
    nodeSelectors: list(legacySelector, nodeSelectors.description),
    password,
    peerASN,
    peerAddress,
    peerPort: integer({ minimum: 0, maximum: 16384, description: "TCP port of the peer." }),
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

export const bgpPeer: ResourceKind = {
  kind: "BGPPeer",
  plural: "bgppeers",
  singular: "bgppeer",
  conversion: true,
  versions: [
    {
      name: "v1beta1",
      description: "A BGP router that the nodes open sessions to.",
      storage: false,
      deprecationWarning: "v1beta1 is deprecated, please use v1beta2",
      properties: { spec: v1beta1, status: noStatus("BGPPeer") },
      columns,
    },
    {
      name: "v1beta2",
      description: "A BGP router that the nodes open sessions to.",
      storage: true,
      properties: { spec: v1beta2, status: noStatus("BGPPeer") },
      columns,
    },
  ],
}
