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
      description: "False: the pool is used only by Services that ask for it by name or address.",
    }),
    avoidBuggyIPs: booleanField({ default: false, description: "Leave out IPv4 addresses that end in .0 or .255." }),
    serviceAllocation: objectField("Restricts the pool to some Services and ranks it among the pools that fit.", {
      namespaceSelectors: selectorListField(
        "Namespaces whose labels match any of these, together with those listed by name.",
      ),
      namespaces: arrayField(stringField(), "Namespaces whose Services may use the pool."),
      priority: integerField("Lower is tried first. Zero or absent: after every pool with a priority."),
      serviceSelectors: selectorListField("Services whose labels match any of these."),
    }),
  },
  ["addresses"],
)
