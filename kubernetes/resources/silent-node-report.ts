import { apiGroup } from "../../common/api-group.ts"
import { maxSilentNodes } from "../../config/cluster-api.ts"
import { integerSchema, arraySchema, objectSchema, stringSchema } from "../../config/resources/schema.ts"
import type { CrdSpec } from "./kind.ts"

const silent = objectSchema(
  {},
  {
    node: stringSchema("Name of the unresponsive node."),
    forMilliseconds: integerSchema({
      minimum: 0,
      description: "Time in milliseconds for which the node has not answered reachability probes.",
    }),
  },
  ["node", "forMilliseconds"],
)

/** The schema of a SilentNodeReport's `spec`, in which a speaker lists unresponsive nodes. */
export const silentNodeReportSpec = objectSchema(
  {},
  {
    node: stringSchema("The node whose speaker wrote this report."),
    renewTime: stringSchema({
      format: "date-time",
      description:
        "Time at which the speaker last wrote this report of unreachable nodes. The speaker updates this time regularly while it cannot reach another node.",
    }),
    silent: arraySchema(silent, {
      maxItems: maxSilentNodes,
      description: "The nodes that do not answer the speaker's reachability probes. Empty if all nodes answer.",
    }),
    answered: arraySchema(stringSchema(), {
      maxItems: maxSilentNodes,
      description: "The nodes that are known to be alive because they answer the speaker's reachability probes.",
    }),
  },
  ["node", "renewTime", "silent", "answered"],
)

export const silentNodeReportCrd: CrdSpec = {
  group: apiGroup,
  kind: "SilentNodeReport",
  plural: "silentnodereports",
  versions: [
    {
      name: "v1beta1",
      description:
        "A SilentNodeReport is internal to Troupe, and may change in any release. It lists the nodes that a speaker cannot reach. The controller uses these reports to detect dead nodes.",
      isStorage: true,
      properties: { spec: silentNodeReportSpec },
      required: ["spec"],
      columns: [{ name: "Renewed", path: ".spec.renewTime", type: "date" }],
    },
  ],
}
