import { poolSelectionFields, selectorField, selectorListField } from "./fields.ts"
import { integerField, arrayField, objectField, stringField } from "./schema.ts"

/** The schema of an L2Advertisement's `spec`. */
export const l2AdvertisementSchema = objectField(
  "The pools to announce by ARP and NDP, with the nodes and interfaces.",
  {
    interfaces: arrayField(stringField(), "Answer ARP and NDP only on these interfaces. Empty: on all."),
    ...poolSelectionFields,
    nodeSelectors: selectorListField("Nodes that may announce. Empty: all nodes."),
    preferredNodeSelectors: arrayField(
      objectField(
        "Nodes to prefer, and how strongly.",
        {
          preference: selectorField("Nodes that get the weight. An empty selector: every node that may announce."),
          weight: integerField({
            format: "int32",
            minimum: 1,
            maximum: 100,
            description: "Added to the score of the nodes that match.",
          }),
        },
        ["preference", "weight"],
      ),
      "Soft preference: the node with the highest total weight is the first choice.",
    ),
    serviceSelectors: selectorListField(
      "Announce only Services whose labels match any of these. Empty: all Services of the pools.",
    ),
  },
)
