import { apiGroup } from "../../common/api-group.ts"
import { objectField, stringField } from "../../config/resources/schema.ts"
import { emptyObjectField } from "./fields.ts"
import type { CrdDescription } from "./kind.ts"

/** The schema of a BGPSessionState's status. The first five fields match those of frr-k8s. */
const status = objectField("The state of the session.", {
  bgpStatus: stringField("State of the session: Idle, Connect, Active, OpenSent, OpenConfirm or Established."),
  bfdStatus: stringField("State of the path: up, down, init, adminDown, or N/A without BFD."),
  node: stringField("The node whose speaker runs this BGP session."),
  peer: stringField("Address of the peer, or the interface of an unnumbered peer."),
  vrf: stringField("The VRF in which the session runs, if any."),
  peerName: stringField("Name of the BGPPeer."),
  establishedSince: stringField({
    format: "date-time",
    description: "The time at which the session was established. Absent while it is down.",
  }),
  lastError: stringField("Why the session is not up, or why it last went down."),
})

export const bgpSessionStateKind: CrdDescription = {
  group: apiGroup,
  kind: "BGPSessionState",
  plural: "bgpsessionstates",
  versions: [
    {
      name: "v1beta1",
      description: `The state of one BGP session of one node. Written by speakers. Labels: ${apiGroup}/node, ${apiGroup}/peer (the BGPPeer).`,
      isStorage: true,
      properties: { spec: emptyObjectField(), status },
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
