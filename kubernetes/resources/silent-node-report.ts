import { apiGroup } from "../../common/api-group.ts"
import { maxSilentNodesPerReport } from "../../config/cluster-api.ts"
import { integerSchema, arraySchema, objectSchema, stringSchema } from "../../config/resources/schema.ts"
import type { CrdDescription } from "./kind.ts"

const silent = objectSchema(
  {},
  {
    node: stringSchema("Name of the node."),
    forMilliseconds: integerSchema({
      minimum: 0,
      description: "How long the node has not answered the reporting speaker.",
    }),
  },
  ["node", "forMilliseconds"],
)

/** The schema of a SilentNodeReport's `spec`. The kind has no status, so a speaker can write its report with one request. */
export const silentNodeReportSpecSchema = objectSchema(
  {},
  {
    node: stringSchema("The node of the reporting speaker."),
    renewTime: stringSchema({
      format: "date-time",
      description: "Time of the last report. The speaker renews it every second while any node does not answer.",
    }),
    silent: arraySchema(silent, {
      maxItems: maxSilentNodesPerReport,
      description: "The nodes that do not answer the reporting speaker. Empty if all nodes answer.",
    }),
    answered: arraySchema(stringSchema(), {
      maxItems: maxSilentNodesPerReport,
      description: "The nodes that still answer the reporting speaker.",
    }),
  },
  ["node", "renewTime", "silent", "answered"],
)

export const silentNodeReportCrdDescription: CrdDescription = {
  group: apiGroup,
  kind: "SilentNodeReport",
  plural: "silentnodereports",
  versions: [
    {
      name: "v1beta1",
      description:
        "The nodes that do not answer the speaker of one node. The controller reads these reports and decides whether a node is dead.",
      isStorage: true,
      properties: { spec: silentNodeReportSpecSchema },
      required: ["spec"],
      columns: [{ name: "Renewed", path: ".spec.renewTime", type: "date" }],
    },
  ],
}
