import { poolChoice, rule, selectors } from "./fields.ts"
import { integer, list, object, text } from "./schema.ts"

/** The schema of a BGPAdvertisement's `spec`. */
export const bgpAdvertisement = object(
  {
    description: "The pools to announce by BGP, with the peers and the route attributes.",
    "x-kubernetes-validations": [
      rule(
        "!has(self.serviceSelectors) || self.serviceSelectors.size() == 0 || ((!has(self.aggregationLength) || self.aggregationLength == 32) && (!has(self.aggregationLengthV6) || self.aggregationLengthV6 == 128))",
        "serviceSelectors and aggregationLength are mutually exclusive, can only be used together with default aggregationLength (32) and aggregationLengthV6 (128)",
      ),
    ],
  },
  {
    aggregationLength: integer({
      format: "int32",
      minimum: 1,
      default: 32,
      description: "IPv4 prefix length to announce; 32 announces each address by itself.",
    }),
    aggregationLengthV6: integer({
      format: "int32",
      default: 128,
      description: "IPv6 prefix length to announce; 128 announces each address by itself.",
    }),
    communities: list(
      text(),
      "Communities to attach: 65000:1, large:65000:1:2, or an alias that a Community object defines.",
    ),
    ...poolChoice,
    localPref: integer({ format: "int32", description: "LOCAL_PREF of the routes; only iBGP peers see it." }),
    nodeSelectors: selectors("Nodes that announce. Empty: all nodes."),
    peers: list(text(), "BGPPeer names to announce to. Empty: all peers."),
    serviceSelectors: selectors(
      "Announce only Services whose labels match any of these. Needs the default aggregation lengths.",
    ),
  },
)
