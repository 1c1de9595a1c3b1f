import { selectors } from "./fields.ts"
import { flag, integer, list, object, text } from "./schema.ts"

/** The schema of an IPAddressPool's `spec`. */
export const ipAddressPool = object(
  "The addresses of the pool, and the Services that may use them.",
  {
    addresses: list(text(), "Address ranges: a CIDR prefix, or the first and last address joined by a dash."),
    autoAssign: flag({
      default: true,
      description: "False: the pool is used only by Services that ask for it by name or address.",
    }),
    avoidBuggyIPs: flag({ default: false, description: "Leave out IPv4 addresses that end in .0 or .255." }),
    serviceAllocation: object("Restricts the pool to some Services and ranks it among the pools that fit.", {
      namespaceSelectors: selectors("Namespaces whose labels match any of these, together with those listed by name."),
      namespaces: list(text(), "Namespaces whose Services may use the pool."),
      priority: integer("Lower is tried first. Zero or absent: after every pool with a priority."),
      serviceSelectors: selectors("Services whose labels match any of these."),
    }),
  },
  ["addresses"],
)
