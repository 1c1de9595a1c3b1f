import { celRule, selectorListField } from "./fields.ts"
import { enumField, booleanField, integerField, objectField, stringField } from "./schema.ts"

const asnField = (description: string, minimum = 0) =>
  integerField({ format: "int64", minimum, maximum: 4_294_967_295, description })

/** The schema of a BGPPeer's `spec` in version v1beta2. */
export const bgpPeerSchema = objectField(
  "A BGP session that the selected nodes open to a router.",
  {
    bfdProfile: stringField("Name of the BFDProfile that monitors the session. If empty, BFD is off."),
    connectTime: stringField({
      description: "Delay before connecting again, as a duration of whole seconds.",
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
    disableMP: booleanField({ description: "Deprecated, without effect: see dualStackAddressFamily.", default: false }),
    dualStackAddressFamily: booleanField({
      description: "Carry IPv4 and IPv6 routes over this one session.",
      default: false,
    }),
    dynamicASN: enumField({
      enum: ["internal", "external"],
      description:
        "Use instead of peerASN. With internal, the peer's AS number must equal myASN. With external, it must differ.",
    }),
    ebgpMultiHop: booleanField("The peer is more than one hop away."),
    enableGracefulRestart: booleanField({
      description: "The peer keeps the node's routes while a session restarts (RFC 4724). Cannot be changed.",
      "x-kubernetes-validations": [
        celRule("self == oldSelf", "EnableGracefulRestart cannot be changed after creation"),
      ],
    }),
    holdTime: stringField("BGP hold time to offer (RFC 4271), as a duration such as 90s."),
    interface: stringField("The node's interface for unnumbered BGP (RFC 8950). Use it instead of peerAddress."),
    keepaliveTime: stringField("BGP keepalive interval, as a duration such as 30s."),
    localASN: asnField("AS number to show to this peer instead of myASN.", 1),
    myASN: asnField("Local AS number."),
    nodeSelectors: selectorListField("Selects the nodes that connect to this peer. If empty, all nodes do."),
    password: stringField("TCP MD5 password (RFC 2385)."),
    passwordSecret: objectField(
      {
        description: "Secret of type kubernetes.io/basic-auth whose key password holds the TCP MD5 password.",
        "x-kubernetes-map-type": "atomic",
      },
      {
        name: stringField("Name of the Secret."),
        namespace: stringField("This field is ignored. The Secret is read from the namespace of the BGPPeer."),
      },
    ),
    peerASN: asnField("AS number of the peer."),
    peerAddress: stringField("Address of the peer."),
    peerPort: integerField({ minimum: 1, maximum: 16384, default: 179, description: "TCP port of the peer." }),
    routerID: stringField("BGP identifier to send."),
    sourceAddress: stringField("Local address of the session."),
    vrf: stringField("Linux VRF of the node in which the session runs."),
  },
  ["myASN"],
)
