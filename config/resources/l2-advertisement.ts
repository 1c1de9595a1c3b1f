import { poolChoice, selector, selectors } from "./fields.ts"
import { integer, list, object, text } from "./schema.ts"

/** The schema of an L2Advertisement's `spec`. */
export const l2Advertisement = object("The pools to announce by ARP and NDP, with the nodes and interfaces.", {
  interfaces: list(text(), "Answer ARP and NDP only on these interfaces. Empty: on all."),
  ...poolChoice,
  nodeSelectors: selectors("Nodes that may announce. Empty: all nodes."),
  preferredNodeSelectors: list(
    object(
      "Nodes to prefer, and how strongly.",
      {
        preference: selector("Nodes that get the weight. An empty selector: every node that may announce."),
        weight: integer({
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
  serviceSelectors: selectors(
    "Announce only Services whose labels match any of these. Empty: all Services of the pools.",
  ),
})
