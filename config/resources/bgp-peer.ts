import { rule, selectors } from "./fields.ts"
import { choice, flag, integer, object, text } from "./schema.ts"

const asn = (description: string, minimum = 0) =>
  integer({ format: "int64", minimum, maximum: 4_294_967_295, description })

/** The schema of a BGPPeer's `spec` in version v1beta2. */
export const bgpPeer = object(
  "A BGP session that the selected nodes open to a router.",
  {
    bfdProfile: text("Name of the BFDProfile that monitors the session. If empty, BFD is off."),
    connectTime: text({
      description: "Delay before connecting again, as a duration of whole seconds.",
      "x-kubernetes-validations": [
        rule(
          "duration(self).getSeconds() >= 1 && duration(self).getSeconds() <= 65535",
          "connect time should be between 1 seconds to 65535",
        ),
        rule("duration(self).getMilliseconds() % 1000 == 0", "connect time should contain a whole number of seconds"),
      ],
    }),
    disableMP: flag({ description: "Deprecated, without effect: see dualStackAddressFamily.", default: false }),
    dualStackAddressFamily: flag({
      description: "Carry IPv4 and IPv6 routes over this one session.",
      default: false,
    }),
    dynamicASN: choice({
      enum: ["internal", "external"],
      description: "Instead of peerASN: accept any AS number equal to myASN (internal) or different (external).",
    }),
    ebgpMultiHop: flag("The peer is more than one hop away."),
    enableGracefulRestart: flag({
      description: "The peer keeps the node's routes while a session restarts (RFC 4724). Cannot be changed.",
      "x-kubernetes-validations": [rule("self == oldSelf", "EnableGracefulRestart cannot be changed after creation")],
    }),
    holdTime: text("BGP hold time to offer (RFC 4271), as a duration such as 90s."),
    interface: text("Instead of peerAddress: peer over this interface of the node, unnumbered (RFC 8950)."),
    keepaliveTime: text("BGP keepalive interval, as a duration such as 30s."),
    localASN: asn("AS number to show to this peer instead of myASN.", 1),
    myASN: asn("Local AS number."),
    nodeSelectors: selectors("Nodes that open the session. Empty: all nodes."),
    password: text("TCP MD5 password (RFC 2385)."),
    passwordSecret: object(
      {
        description: "Secret of type kubernetes.io/basic-auth whose key password holds the TCP MD5 password.",
        "x-kubernetes-map-type": "atomic",
      },
      {
        name: text("Name of the Secret."),
        namespace: text("Ignored: the Secret is read from the namespace this peer is in."),
      },
    ),
    peerASN: asn("AS number of the peer."),
    peerAddress: text("Address of the peer."),
    peerPort: integer({ minimum: 1, maximum: 16384, default: 179, description: "TCP port of the peer." }),
    routerID: text("BGP identifier to send."),
    sourceAddress: text("Local address of the session."),
    vrf: text("Linux VRF of the node in which the session runs."),
  },
  ["myASN"],
)
