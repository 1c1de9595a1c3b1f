import { selectorListSchema } from "./fields.ts"
import { booleanSchema, integerSchema, arraySchema, objectSchema, stringSchema } from "./schema.ts"

/** The schema of an IPAddressPool's `spec`. */
export const ipAddressPoolSchema = objectSchema(
  "The addresses of the pool, and the Services that may use them.",
  {
    addresses: arraySchema(
      stringSchema(),
      "Address ranges: a CIDR prefix, or the first and last address joined by a dash.",
    ),
    autoAssign: booleanSchema({
      default: true,
      description:
        "If false, the pool is used only by Services that request it by name or request one of its addresses.",
    }),
    avoidBuggyIPs: booleanSchema({ default: false, description: "If true, skips addresses ending in .0 or .255." }),
    serviceAllocation: objectSchema(
      "Restricts which Services may use the pool, and sets its priority when several pools match a Service.",
      {
        namespaceSelectors: selectorListSchema(
          "Selects, by label, the namespaces whose Services may use the pool. They are added to the namespaces that serviceAllocation.namespaces lists.",
        ),
        namespaces: arraySchema(stringSchema(), "Namespaces whose Services may use the pool."),
        priority: integerSchema(
          "Pools with a lower value are tried first. Pools with 0 or no priority are tried last.",
        ),
        serviceSelectors: selectorListSchema(
          "Selects, by label, the Services that may use the pool. A Service must match at least one selector.",
        ),
      },
    ),
  },
  ["addresses"],
)
