# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: bgpsessionstates.troupe.dev
spec:
  group: troupe.dev
  names:
    kind: BGPSessionState
    listKind: BGPSessionStateList
    plural: bgpsessionstates
    singular: bgpsessionstate
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .status.node
          name: Node
          type: string
        - jsonPath: .status.peer
          name: Peer
          type: string
        - jsonPath: .status.vrf
          name: VRF
          type: string
        - jsonPath: .status.bgpStatus
          name: BGP
          type: string
        - jsonPath: .status.bfdStatus
          name: BFD
          type: string
        - jsonPath: .status.establishedSince
          name: Since
          type: date
        - jsonPath: .status.lastError
          name: Last Error
          priority: 10
          type: string
      name: v1beta1
      schema:
        openAPIV3Schema:
          type: object
          description: The state of one BGP session of one node. Written by speakers. The labels troupe.dev/node and
            troupe.dev/peer identify the node and the BGPPeer.
          properties:
            apiVersion:
              type: string
              description: Group and version of this object's schema.
            kind:
              type: string
              description: The kind of this object.
            metadata:
              type: object
            spec:
              type: object
              description: Unused.
            status:
              type: object
              description: The state of the BGP session.
              properties:
                bgpStatus:
                  type: string
                  description: "State of the session: Idle, Connect, Active, OpenSent, OpenConfirm or Established."
                bfdStatus:
                  type: string
                  description: "State of the BFD session with the peer: up, down, init or adminDown. N/A if BFD is not used."
                node:
                  type: string
                  description: The node whose speaker runs this BGP session.
                peer:
                  type: string
                  description: IP address of the router. If the BGPPeer names an interface instead of an address, the name of that
                    interface.
                vrf:
                  type: string
                  description: The VRF in which the session runs, if any.
                peerName:
                  type: string
                  description: Name of the BGPPeer.
                resolved:
                  type: object
                  description: The addresses and AS numbers that this node uses for the session. Set only if the BGPPeer has annotations
                    that make them differ by node.
                  properties:
                    peerAddress:
                      type: string
                      description: Address of the peer.
                    interface:
                      type: string
                      description: The node's interface that leads to the router, if the router is a gateway with a link-local address.
                    sourceAddress:
                      type: string
                      description: Source address of the session.
                    myASN:
                      type: integer
                      format: int64
                      description: The node uses this AS number for itself.
                    peerASN:
                      type: integer
                      format: int64
                      description: AS number of the peer.
                    routerID:
                      type: string
                      description: The router knows this node by this BGP router ID.
                restartRisk:
                  type: string
                  description: Why the session would end or change if the speaker restarted now, for example because the node has gained a
                    second default gateway.
                establishedSince:
                  type: string
                  format: date-time
                  description: The time at which the session was established. Absent while it is down.
                lastError:
                  type: string
                  description: Why the BGP session is not established, or why it last went down.
                failure:
                  type: string
                  description: "How the latest attempt to connect to the peer ended: notification, refused, closed, no-source-address,
                    unresolved, other. Absent while the session is established."
                notification:
                  type: object
                  description: The latest BGP error message (NOTIFICATION) since the session was established or its settings changed.
                  properties:
                    direction:
                      type: string
                      description: "Whether the node sent or received the NOTIFICATION: sent or received."
                    code:
                      type: integer
                      description: The error code (RFC 4271).
                    subcode:
                      type: integer
                      description: The error subcode.
                notificationTime:
                  type: string
                  format: date-time
                  description: The time of the message in status.notification.
                blockedFamilies:
                  type: array
                  description: The IP families whose routes the established session cannot carry.
                  items:
                    type: object
                    description: One IP family.
                    properties:
                      family:
                        type: string
                        description: ipv4 or ipv6.
                      reason:
                        type: string
                        description: One of disabled, not-negotiated, no-next-hop.
      served: true
      storage: true
      subresources:
        status: {}
