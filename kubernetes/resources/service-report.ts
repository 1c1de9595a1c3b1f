import { apiGroup } from "../../common/api-group.ts"
import { findingReasons, maxServiceFindings } from "../../config/cluster-api.ts"
import { choice, integer, list, object, text } from "../../config/resources/schema.ts"
import type { ResourceKind } from "./kind.ts"

const finding = object(
  {},
  {
    namespace: text("Namespace of the Service."),
    name: text("Name of the Service."),
    uid: text("UID of the Service."),
    reason: choice({
      description:
        "GossipSplit, BothAnnounce: another node has an address of the Service as well, seen on the wire or by the witness. NoReply: the node that should answer for an address is not heard. RequestsLost, RepliesLost, NotAnswering: what that node itself says of it. NoSession: only BGP announces the Service, and no session of the node carries its routes.",
      enum: [...findingReasons],
    }),
    message: text({ maxLength: 1024, description: "The same in words, with the nodes and the address." }),
    nodes: integer({
      minimum: 1,
      description: "Number of nodes that must report this finding before the controller accepts it. Default 1.",
    }),
  },
  ["namespace", "name", "uid", "reason", "message"],
)

/** As in a Lease, all fields are in `spec`, so that one write is enough. */
export const serviceReportSpec = object(
  {},
  {
    node: text("The node of the reporting speaker."),
    renewTime: text({
      format: "date-time",
      description: "Time of the last report. It is repeated every 15 seconds while something is wrong.",
    }),
    findings: list(finding, { maxItems: maxServiceFindings, description: "Empty: nothing is wrong." }),
  },
  ["node", "renewTime", "findings"],
)

export const serviceReport: ResourceKind = {
  group: apiGroup,
  kind: "ServiceReport",
  plural: "servicereports",
  singular: "servicereport",
  versions: [
    {
      name: "v1beta1",
      description: `What the speaker of one node has found wrong with Services. The controller reads it and writes the conditions ${apiGroup}/SplitBrain and ${apiGroup}/Reachable into these Services.`,
      storage: true,
      properties: { spec: serviceReportSpec },
      required: ["spec"],
      columns: [{ name: "Renewed", path: ".spec.renewTime", type: "date" }],
    },
  ],
}
