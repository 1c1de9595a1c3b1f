import { poolSelectionFields, selectorField, selectorListField } from "./fields.ts"
import { integerField, arrayField, objectField, stringField } from "./schema.ts"

/** The schema of an L2Advertisement's `spec`. */
export const l2AdvertisementSchema = objectField(
  "The pools to announce by ARP and NDP, with the nodes and interfaces.",
  {
    interfaces: arrayField(
      stringField(),
      "The interfaces on which to answer ARP and NDP. If empty, all interfaces are used.",
    ),
    ...poolSelectionFields,
    nodeSelectors: selectorListField("Selects the nodes that may announce. If empty, all nodes may."),
    preferredNodeSelectors: arrayField(
      objectField(
        "A label selector for nodes that are preferred in the election, with a weight.",
        {
          preference: selectorField(
            "Selects the preferred nodes by label. An empty selector matches every node that may announce.",
          ),
          weight: integerField({
            format: "int32",
            minimum: 1,
            maximum: 100,
            description:
              "The weight that each matching node gets in the election. The weights of all matching entries add up.",
          }),
        },
        ["preference", "weight"],
      ),
      "The nodes to prefer in the election. The eligible node with the highest total weight announces.",
    ),
    serviceSelectors: selectorListField(
      "Only Services that match one of these label selectors are announced. If empty, all Services are.",
    ),
  },
)
