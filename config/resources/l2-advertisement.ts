import { poolSelectorSchemas, labelSelectorSchema, selectorListSchema } from "./fields.ts"
import { integerSchema, arraySchema, objectSchema, stringSchema } from "./schema.ts"

/** The schema of an L2Advertisement's `spec`. */
export const l2AdvertisementSchema = objectSchema(
  "Selects the pools to announce by ARP and NDP, and the nodes and interfaces that announce them.",
  {
    interfaces: arraySchema(
      stringSchema(),
      "The interfaces on which to answer ARP and NDP. If empty, all interfaces are used, except those of containers and virtual machines.",
    ),
    ...poolSelectorSchemas,
    nodeSelectors: selectorListSchema("Selects the nodes that may announce the pools. If empty, all nodes may."),
    preferredNodeSelectors: arraySchema(
      objectSchema(
        "A label selector for nodes, and a weight that says how strongly those nodes are preferred for announcing an address.",
        {
          preference: labelSelectorSchema(
            "Selects, by label, the nodes that are preferred for announcing an address. An empty selector matches every node that may announce.",
          ),
          weight: integerSchema({
            format: "int32",
            minimum: 1,
            maximum: 100,
            description:
              "How strongly a matching node is preferred for announcing an address. The weights of all entries that match a node add up.",
          }),
        },
        ["preference", "weight"],
      ),
      "The nodes to prefer for announcing an address. Each entry adds its weight to the nodes that it matches, and the eligible node with the highest total announces the address.",
    ),
    serviceSelectors: selectorListSchema(
      "Only Services that match one of these label selectors are announced. If empty, all Services are.",
    ),
  },
)
