import { apiGroup } from "../../common/api-group.ts"
import { arraySchema, integerSchema, objectSchema, stringSchema } from "../../config/resources/schema.ts"
import { failureKinds, familyObstacles } from "../../protocols/bgp/failure.ts"
import { emptyObjectSchema } from "./fields.ts"
import type { CrdSpec } from "./kind.ts"

/** The schema of a BGPSessionState's status. frr-k8s also defines a BGPSessionState, and shares the first five fields. */
const status = objectSchema("The state of the BGP session.", {
  bgpStatus: stringSchema("State of the session: Idle, Connect, Active, OpenSent, OpenConfirm or Established."),
  bfdStatus: stringSchema(
    "State of the BFD session with the peer: up, down, init or adminDown. N/A if BFD is not used.",
  ),
  node: stringSchema("The node whose speaker runs this BGP session."),
  peer: stringSchema(
    "IP address of the router. If the BGPPeer names an interface instead of an address, the name of that interface.",
  ),
  vrf: stringSchema("The VRF in which the session runs, if any."),
  peerName: stringSchema("Name of the BGPPeer."),
  resolved: objectSchema(
    "The addresses and AS numbers that this node uses for the session. Set only if the BGPPeer has annotations that make them differ by node.",
    {
      peerAddress: stringSchema("Address of the peer."),
      interface: stringSchema(
        "The node's interface that leads to the router, if the router is a gateway with a link-local address.",
      ),
      sourceAddress: stringSchema("Source address of the session."),
      myASN: integerSchema({ format: "int64", description: "The node uses this AS number for itself." }),
      peerASN: integerSchema({ format: "int64", description: "AS number of the peer." }),
      routerID: stringSchema("The router knows this node by this BGP router ID."),
    },
  ),
  restartRisk: stringSchema(
    "Why the session would end or change if the speaker restarted now, for example because the node has gained a second default gateway.",
  ),
  establishedSince: stringSchema({
    format: "date-time",
    description: "The time at which the session was established. Absent while it is down.",
  }),
  lastError: stringSchema("Why the BGP session is not established, or why it last went down."),
  failure: stringSchema(
    `How the latest attempt to connect to the peer ended: ${failureKinds.join(", ")}. Absent while the session is established.`,
  ),
  notification: objectSchema(
    "The latest BGP error message (NOTIFICATION) since the session was established or its settings changed.",
    {
      direction: stringSchema("Whether the node sent or received the NOTIFICATION: sent or received."),
      code: integerSchema("The error code (RFC 4271)."),
      subcode: integerSchema("The error subcode."),
    },
  ),
  notificationTime: stringSchema({
    format: "date-time",
    description: "The time of the message in status.notification.",
  }),
  blockedFamilies: arraySchema(
    objectSchema("One IP family.", {
      family: stringSchema("ipv4 or ipv6."),
      reason: stringSchema(`One of ${familyObstacles.join(", ")}.`),
    }),
    "The IP families whose routes the established session cannot carry.",
  ),
})

export const bgpSessionStateCrd: CrdSpec = {
  group: apiGroup,
  kind: "BGPSessionState",
  plural: "bgpsessionstates",
  versions: [
    {
      name: "v1beta1",
      description: `The state of one BGP session of one node. Written by speakers. The labels ${apiGroup}/node and ${apiGroup}/peer identify the node and the BGPPeer.`,
      isStorage: true,
      properties: { spec: emptyObjectSchema(), status },
      columns: [
        { name: "Node", path: ".status.node", type: "string" },
        { name: "Peer", path: ".status.peer", type: "string" },
        { name: "VRF", path: ".status.vrf", type: "string" },
        { name: "BGP", path: ".status.bgpStatus", type: "string" },
        { name: "BFD", path: ".status.bfdStatus", type: "string" },
        { name: "Since", path: ".status.establishedSince", type: "date" },
        { name: "Last Error", path: ".status.lastError", type: "string", isWide: true },
      ],
    },
  ],
}
