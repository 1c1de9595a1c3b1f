import { apiGroup } from "../../common/api-group.ts"
import { serviceProblemReasons, maxServiceProblemsPerReport } from "../../config/cluster-api.ts"
import { enumSchema, integerSchema, arraySchema, objectSchema, stringSchema } from "../../config/resources/schema.ts"
import type { CrdDescription } from "./kind.ts"

const finding = objectSchema(
  {},
  {
    namespace: stringSchema("Namespace of the Service."),
    name: stringSchema("Name of the Service."),
    uid: stringSchema("UID of the Service."),
    reason: enumSchema({
      description:
        "GossipSplit, BothAnnounce: another node also announces an address of the Service, as seen on the network or by a third node that checks for split brain. NoReply: the elected node does not reply to ARP or NDP. RequestsLost, RepliesLost, NotAnswering: the cause of that, as reported by the elected node. NoSession: only BGP announces the Service, and no session of the node advertises its routes.",
      enum: [...serviceProblemReasons],
    }),
    message: stringSchema({
      maxLength: 1024,
      description: "A human-readable description with the nodes and the address.",
    }),
    nodes: integerSchema({
      minimum: 1,
      description: "Number of nodes that must report this finding before the controller accepts it. Default 1.",
    }),
  },
  ["namespace", "name", "uid", "reason", "message"],
)

/** The schema of a ServiceReport's `spec`. The kind has no status, so a speaker can write its report with one request. */
export const serviceReportSpecSchema = objectSchema(
  {},
  {
    node: stringSchema("The node of the reporting speaker."),
    renewTime: stringSchema({
      format: "date-time",
      description: "Time of the last report. It is renewed every 15 seconds while there are findings.",
    }),
    findings: arraySchema(finding, {
      maxItems: maxServiceProblemsPerReport,
      description: "The problems found. Empty if there are none.",
    }),
  },
  ["node", "renewTime", "findings"],
)

export const serviceReportCrdDescription: CrdDescription = {
  group: apiGroup,
  kind: "ServiceReport",
  plural: "servicereports",
  versions: [
    {
      name: "v1beta1",
      description: `The problems with Services that the speaker of one node has found. The controller reads it and writes the conditions ${apiGroup}/SplitBrain and ${apiGroup}/Reachable into these Services.`,
      isStorage: true,
      properties: { spec: serviceReportSpecSchema },
      required: ["spec"],
      columns: [{ name: "Renewed", path: ".spec.renewTime", type: "date" }],
    },
  ],
}
