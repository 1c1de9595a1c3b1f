import { celRule, selectorListSchema } from "./fields.ts"
import { enumSchema, booleanSchema, integerSchema, objectSchema, stringSchema } from "./schema.ts"

const asnField = (description: string, minimum = 0) =>
  integerSchema({ format: "int64", minimum, maximum: 4_294_967_295, description })

/** The schema of a BGPPeer's `spec` in version v1beta2. */
export const bgpPeerSchema = objectSchema(
  "A BGP session that the selected nodes open to a router.",
  {
    bfdProfile: stringSchema("Name of the BFDProfile that monitors the session. If empty, BFD is off."),
    connectTime: stringSchema({
      description: "Time between BGP connection attempts, in whole seconds, such as 10s.",
      "x-kubernetes-validations": [
        celRule(
          "duration(self).getSeconds() >= 1 && duration(self).getSeconds() <= 65535",
          "connect time should be between 1 seconds to 65535",
        ),
        celRule(
          "duration(self).getMilliseconds() % 1000 == 0",
          "connect time should contain a whole number of seconds",
        ),
      ],
    }),
    disableMP: booleanSchema({
      description:
        "This field is deprecated and has no effect, except with the backend frr-k8s. See dualStackAddressFamily.",
      default: false,
    }),
    dualStackAddressFamily: booleanSchema({
      description: "If true, this BGP session carries both IPv4 and IPv6 routes.",
      default: false,
    }),
    dynamicASN: enumSchema({
      enum: ["internal", "external"],
      description:
        "Use instead of peerASN. With the value internal, the peer's AS number must equal myASN. With external, it must differ.",
    }),
    ebgpMultiHop: booleanSchema(
      "If true, there may be other routers between the node and a peer with another AS number (eBGP).",
    ),
    enableGracefulRestart: booleanSchema({
      description:
        "If true, the peer keeps the node's routes during a restart (RFC 4724). You can add or remove this field, but not change its value.",
      "x-kubernetes-validations": [
        celRule("self == oldSelf", "EnableGracefulRestart cannot be changed after creation"),
      ],
    }),
    holdTime: stringSchema(
      "How long either side may be silent before the session ends, such as 90s. If only keepaliveTime is set, holdTime is three times keepaliveTime. If the router has a lower hold time, the session uses that.",
    ),
    interface: stringSchema(
      "The node's interface that has a direct link to the router (unnumbered BGP, RFC 8950). Use it instead of peerAddress.",
    ),
    keepaliveTime: stringSchema("How often the node tells the peer that it is alive, such as 30s."),
    localASN: asnField("The AS number that the nodes use in sessions with this peer, in place of myASN.", 1),
    myASN: asnField("AS number of the nodes."),
    nodeSelectors: selectorListSchema("Selects the nodes that connect to this peer. If empty, all nodes do."),
    password: stringSchema(
      "Password of the session (TCP MD5). Anyone who may read the BGPPeer can see it, so prefer passwordSecret.",
    ),
    passwordSecret: objectSchema(
      {
        description:
          "A kubernetes.io/basic-auth Secret. The key named password in that Secret holds the password of the BGP session (TCP MD5).",
        "x-kubernetes-map-type": "atomic",
      },
      {
        name: stringSchema("Name of the Secret."),
        namespace: stringSchema("This field is ignored. The Secret is read from the namespace of the BGPPeer."),
      },
    ),
    peerASN: asnField("AS number of the peer."),
    peerAddress: stringSchema("IP address of the peer."),
    peerPort: integerSchema({ minimum: 1, maximum: 16384, default: 179, description: "TCP port of the peer." }),
    routerID: stringSchema("The ID by which the peer knows the node, written like an IPv4 address."),
    sourceAddress: stringSchema("Source IP address of the BGP session."),
    vrf: stringSchema("Name of the Linux VRF in which the BGP session runs."),
  },
  ["myASN"],
)
