import { apiGroup } from "../../common/api-group.ts"
import { findingReasons, maxServiceFindings } from "../../config/cluster-api.ts"
import { enumSchema, integerSchema, arraySchema, objectSchema, stringSchema } from "../../config/resources/schema.ts"
import type { CrdSpec } from "./kind.ts"

const finding = objectSchema(
  {},
  {
    namespace: stringSchema("Namespace of the Service."),
    name: stringSchema("Name of the Service."),
    uid: stringSchema("UID of the Service."),
    reason: enumSchema({
      description:
        "The problem that the speaker found. GossipSplit: ARP or NDP traffic shows that two nodes announce the address. BothAnnounce: the records in the optional Redis server (the witness) show that two nodes announce the address. NoReply: this node gets no ARP or NDP reply from the announcing node. RequestsLost: ARP or NDP requests do not reach this node. RepliesLost: this node sends ARP or NDP replies, but the replies are lost. NotAnswering: this node receives ARP or NDP requests, but does not reply. NoSession: the Service relies on BGP, but no BGP session of this node advertises it.",
      enum: [...findingReasons],
    }),
    message: stringSchema({
      maxLength: 1024,
      description: "A human-readable description of the problem.",
    }),
    nodes: integerSchema({
      minimum: 1,
      description:
        "Minimum number of nodes that must report the same kind of problem with this Service before the controller shows it in the Service's conditions. Defaults to 1.",
    }),
  },
  ["namespace", "name", "uid", "reason", "message"],
)

/** The schema of a ServiceReport's `spec`. The resource has no `status`, because writing one would take an extra request. */
export const serviceReportSpec = objectSchema(
  {},
  {
    node: stringSchema("The node whose speaker wrote this report."),
    renewTime: stringSchema({
      format: "date-time",
      description:
        "When the speaker last wrote this ServiceReport. It does so every 15 seconds while a Service has a problem.",
    }),
    findings: arraySchema(finding, {
      maxItems: maxServiceFindings,
      description: "The problems that the speaker has found with Services. Empty if there are none.",
    }),
  },
  ["node", "renewTime", "findings"],
)

export const serviceReportCrd: CrdSpec = {
  group: apiGroup,
  kind: "ServiceReport",
  plural: "servicereports",
  versions: [
    {
      name: "v1beta1",
      description: `A ServiceReport is internal to Troupe, and may change in any release. It lists the Service problems that a speaker has found. The controller turns them into the Service conditions ${apiGroup}/SplitBrain and ${apiGroup}/Reachable.`,
      isStorage: true,
      properties: { spec: serviceReportSpec },
      required: ["spec"],
      columns: [{ name: "Renewed", path: ".spec.renewTime", type: "date" }],
    },
  ],
}
