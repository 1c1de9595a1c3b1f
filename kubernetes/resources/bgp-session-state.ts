import { apiGroup } from "../../common/api-group.ts"
import { object, text } from "../../config/resources/schema.ts"
import { unused } from "./fields.ts"
import type { ResourceKind } from "./kind.ts"

/** The first five fields match frr-k8s's BGPSessionState. */
const status = object("The state of the session.", {
  bgpStatus: text("State of the session: Idle, Connect, Active, OpenSent, OpenConfirm or Established."),
  bfdStatus: text("State of the path: up, down, init, adminDown, or N/A without BFD."),
  node: text("The node whose speaker has the session."),
  peer: text("Address of the peer, or the interface of an unnumbered peer."),
  vrf: text("The VRF in which the session runs, if any."),
  peerName: text("Name of the BGPPeer."),
  establishedSince: text({
    format: "date-time",
    description: "The time at which the session was established. Absent while it is down.",
  }),
  lastError: text("Why the session is not up, or why it last went down."),
})

export const bgpSessionState: ResourceKind = {
  group: apiGroup,
  kind: "BGPSessionState",
  plural: "bgpsessionstates",
  singular: "bgpsessionstate",
  versions: [
    {
      name: "v1beta1",
      description: `The state of one BGP session of one node. Written by speakers. Labels: ${apiGroup}/node, ${apiGroup}/peer (the BGPPeer).`,
      storage: true,
      properties: { spec: unused(), status },
      columns: [
        { name: "Node", path: ".status.node", type: "string" },
        { name: "Peer", path: ".status.peer", type: "string" },
        { name: "VRF", path: ".status.vrf", type: "string" },
        { name: "BGP", path: ".status.bgpStatus", type: "string" },
        { name: "BFD", path: ".status.bfdStatus", type: "string" },
        { name: "Since", path: ".status.establishedSince", type: "date" },
        { name: "Last Error", path: ".status.lastError", type: "string", wide: true },
      ],
    },
  ],
}
