import { apiGroup } from "../../common/api-group.ts"
import { maxSilentNodes } from "../../config/cluster-api.ts"
import { integerField, arrayField, objectField, stringField } from "../../config/resources/schema.ts"
import type { ResourceKind } from "./kind.ts"

const silent = objectField(
  {},
  {
    node: stringField("Name of the node."),
    forMilliseconds: integerField({ minimum: 0, description: "How long the node has been silent." }),
  },
  ["node", "forMilliseconds"],
)

/** The schema of a SilentNodeReport's `spec`. As in a Lease, all fields are in `spec`, so that one write is enough. */
export const silentNodeReportSpec = objectField(
  {},
  {
    node: stringField("The node of the reporting speaker."),
    renewTime: stringField({
      format: "date-time",
      description: "Time of the last report. It is repeated every second while a node is silent.",
    }),
    silent: arrayField(silent, {
      maxItems: maxSilentNodes,
      description: "The silent nodes. Empty if all nodes answer.",
    }),
    answered: arrayField(stringField(), {
      maxItems: maxSilentNodes,
      description: "The nodes that answered at the same time.",
    }),
  },
  ["node", "renewTime", "silent", "answered"],
)

export const silentNodeReportKind: ResourceKind = {
  group: apiGroup,
  kind: "SilentNodeReport",
  plural: "silentnodereports",
  versions: [
    {
      name: "v1beta1",
      description:
        "The nodes that do not answer the speaker of one node. The controller reads these reports and decides whether a node is dead.",
      isStorage: true,
      properties: { spec: silentNodeReportSpec },
      required: ["spec"],
      columns: [{ name: "Renewed", path: ".spec.renewTime", type: "date" }],
    },
  ],
}
