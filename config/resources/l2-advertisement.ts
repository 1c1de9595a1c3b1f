import { poolSelectorFieldSchemas, labelSelectorSchema, labelSelectorListSchema } from "./fields.ts"
import { integerSchema, arraySchema, objectSchema, stringSchema } from "./schema.ts"

/** The schema of an L2Advertisement's `spec`. */
export const l2AdvertisementSchema = objectSchema(
  "Selects the pools to announce by ARP and NDP, and the nodes and interfaces that announce them.",
  {
    interfaces: arraySchema(
      stringSchema(),
      "The interfaces on which to answer ARP and NDP. If empty, all interfaces are used.",
    ),
    ...poolSelectorFieldSchemas,
    nodeSelectors: labelSelectorListSchema("Selects the nodes that may announce the pools. If empty, all nodes may."),
    preferredNodeSelectors: arraySchema(
      objectSchema(
        "A label selector for nodes that are preferred in the election, with a weight.",
        {
          preference: labelSelectorSchema(
            "Selects the preferred nodes by label. An empty selector matches every node that may announce.",
          ),
          weight: integerSchema({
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
    serviceSelectors: labelSelectorListSchema(
      "Only Services that match one of these label selectors are announced. If empty, all Services are.",
    ),
  },
)
