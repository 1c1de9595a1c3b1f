import { apiGroup } from "../../common/api-group.ts"
import { serviceProblemReasons, maxServiceProblemsPerReport } from "../../config/cluster-api.ts"
import { enumSchema, integerSchema, arraySchema, objectSchema, stringSchema } from "../../config/resources/schema.ts"
import type { CrdGeneratorInput } from "./kind.ts"

const finding = objectSchema(
  {},
  {
    namespace: stringSchema("Namespace of the Service."),
    name: stringSchema("Name of the Service."),
    uid: stringSchema("UID of the Service."),
    reason: enumSchema({
      description:
        "The type of problem. GossipSplit and BothAnnounce mean that two nodes announce the same address. NoReply means that the announcing node does not reply to ARP or NDP. That node reports the cause as RequestsLost, RepliesLost or NotAnswering. NoSession means that the Service relies on BGP, but no session of the node advertises it.",
      enum: [...serviceProblemReasons],
    }),
    message: stringSchema({
      maxLength: 1024,
      description: "A human-readable description of the problem.",
    }),
    nodes: integerSchema({
      minimum: 1,
      description:
        "Number of nodes that must report a problem with the same reason before it appears in the Service's conditions. Defaults to 1.",
    }),
  },
  ["namespace", "name", "uid", "reason", "message"],
)

/** The schema of a ServiceReport's `spec`. The kind has no status, so a speaker can write its report with one request. */
export const serviceProblemsReportSpecSchema = objectSchema(
  {},
  {
    node: stringSchema("The node whose speaker wrote this report."),
    renewTime: stringSchema({
      format: "date-time",
      description:
        "When the speaker last wrote this ServiceReport. It does so every 15 seconds while a Service has a problem.",
    }),
    findings: arraySchema(finding, {
      maxItems: maxServiceProblemsPerReport,
      description: "The problems that the speaker has found with Services. Empty if there are none.",
    }),
  },
  ["node", "renewTime", "findings"],
)

export const serviceProblemsReportCrd: CrdGeneratorInput = {
  group: apiGroup,
  kind: "ServiceReport",
  plural: "servicereports",
  versions: [
    {
      name: "v1beta1",
      description: `Lists the Service problems that one node's speaker has found. The controller turns them into the Service conditions ${apiGroup}/SplitBrain and ${apiGroup}/Reachable.`,
      isStorage: true,
      properties: { spec: serviceProblemsReportSpecSchema },
      required: ["spec"],
      columns: [{ name: "Renewed", path: ".spec.renewTime", type: "date" }],
    },
  ],
}
