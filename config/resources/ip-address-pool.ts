import { selectorListField } from "./fields.ts"
import { booleanField, integerField, arrayField, objectField, stringField } from "./schema.ts"

/** The schema of an IPAddressPool's `spec`. */
export const ipAddressPoolSchema = objectField(
  "The addresses of the pool, and the Services that may use them.",
  {
    addresses: arrayField(
      stringField(),
      "Address ranges: a CIDR prefix, or the first and last address joined by a dash.",
    ),
    autoAssign: booleanField({
      default: true,
      description:
        "If false, the pool is used only by Services that request it by name or request one of its addresses.",
    }),
    avoidBuggyIPs: booleanField({ default: false, description: "Leave out IPv4 addresses that end in .0 or .255." }),
    serviceAllocation: objectField(
      "Restricts which Services may use the pool, and sets its priority when several pools match a Service.",
      {
        namespaceSelectors: selectorListField(
          "Selects, by label, the namespaces whose Services may use the pool, in addition to those in namespaces.",
        ),
        namespaces: arrayField(stringField(), "Namespaces whose Services may use the pool."),
        priority: integerField("Pools with a lower value are tried first. Pools with 0 or no priority are tried last."),
        serviceSelectors: selectorListField(
          "Selects, by label, the Services that may use the pool. A Service must match at least one selector.",
        ),
      },
    ),
  },
  ["addresses"],
)
