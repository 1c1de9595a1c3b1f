# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: bgppeers.metallb.io
spec:
  group: metallb.io
  names:
    kind: BGPPeer
    listKind: BGPPeerList
    plural: bgppeers
    singular: bgppeer
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.peerAddress
          name: Address
          type: string
        - jsonPath: .spec.peerASN
          name: ASN
          type: string
        - jsonPath: .spec.bfdProfile
          name: BFD Profile
          type: string
        - jsonPath: .spec.ebgpMultiHop
          name: Multi Hops
          type: string
      deprecated: true
      deprecationWarning: v1beta1 is deprecated, please use v1beta2
      name: v1beta1
      schema:
        openAPIV3Schema:
          type: object
          description: A router with which the nodes establish BGP sessions.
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
              required:
                - myASN
                - peerASN
                - peerAddress
              description: The settings of the BGP session.
              properties:
                bfdProfile:
                  type: string
                  description: Name of the BFDProfile that monitors the session. If empty, BFD is off.
                ebgpMultiHop:
                  type: boolean
                  description: If true, there may be other routers between the node and a peer with another AS number (eBGP).
                holdTime:
                  type: string
                  description: How long either side may be silent before the session ends, such as 90s. If only keepaliveTime is set,
                    holdTime is three times keepaliveTime. If the router has a lower hold time, the session uses that.
                keepaliveTime:
                  type: string
                  description: How often the node tells the peer that it is alive, such as 30s.
                myASN:
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 4294967295
                  description: AS number of the nodes.
                nodeSelectors:
                  type: array
                  description: Selects the nodes that connect to this peer. If empty, all nodes do.
                  items:
                    type: object
                    properties:
                      matchExpressions:
                        type: array
                        items:
                          type: object
                          required:
                            - key
                            - operator
                            - values
                          properties:
                            key:
                              type: string
                            operator:
                              type: string
                            values:
                              type: array
                              minItems: 1
                              items:
                                type: string
                      matchLabels:
                        type: object
                        additionalProperties:
                          type: string
                password:
                  type: string
                  description: Password of the session (TCP MD5). Anyone who may read the BGPPeer can see it, so prefer passwordSecret.
                peerASN:
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 4294967295
                  description: AS number of the peer.
                peerAddress:
                  type: string
                  description: IP address of the peer.
                peerPort:
                  type: integer
                  minimum: 0
                  maximum: 16384
                  description: TCP port of the peer.
                routerID:
                  type: string
                  description: The ID by which the peer knows the node, written like an IPv4 address.
                sourceAddress:
                  type: string
                  description: Source IP address of the BGP session.
            status:
              type: object
              description: Unused for BGPPeer.
      served: true
      storage: false
      subresources:
        status: {}
    - additionalPrinterColumns:
        - jsonPath: .spec.peerAddress
          name: Address
          type: string
        - jsonPath: .spec.peerASN
          name: ASN
          type: string
        - jsonPath: .spec.bfdProfile
          name: BFD Profile
          type: string
        - jsonPath: .spec.ebgpMultiHop
          name: Multi Hops
          type: string
      name: v1beta2
      schema:
        openAPIV3Schema:
          type: object
          description: A router with which the nodes establish BGP sessions.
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
              required:
                - myASN
              description: A BGP session that the selected nodes open to a router.
              properties:
                bfdProfile:
                  type: string
                  description: Name of the BFDProfile that monitors the session. If empty, BFD is off.
                connectTime:
                  type: string
                  description: Time between BGP connection attempts, in whole seconds, such as 10s.
                  x-kubernetes-validations:
                    - message: connect time should be between 1 seconds to 65535
                      rule: duration(self).getSeconds() >= 1 && duration(self).getSeconds() <= 65535
                    - message: connect time should contain a whole number of seconds
                      rule: duration(self).getMilliseconds() % 1000 == 0
                disableMP:
                  type: boolean
                  description: This field is deprecated and has no effect, except with the backend frr-k8s. See dualStackAddressFamily.
                  default: false
                dualStackAddressFamily:
                  type: boolean
                  description: If true, this BGP session carries both IPv4 and IPv6 routes.
                  default: false
                dynamicASN:
                  enum:
                    - internal
                    - external
                  description: Use instead of peerASN. With the value internal, the peer's AS number must equal myASN. With external, it
                    must differ.
                  type: string
                ebgpMultiHop:
                  type: boolean
                  description: If true, there may be other routers between the node and a peer with another AS number (eBGP).
                enableGracefulRestart:
                  type: boolean
                  description: If true, the peer keeps the node's routes during a restart (RFC 4724). You can add or remove this field,
                    but not change its value.
                  x-kubernetes-validations:
                    - message: EnableGracefulRestart cannot be changed after creation
                      rule: self == oldSelf
                holdTime:
                  type: string
                  description: How long either side may be silent before the session ends, such as 90s. If only keepaliveTime is set,
                    holdTime is three times keepaliveTime. If the router has a lower hold time, the session uses that.
                interface:
                  type: string
                  description: The node's interface that has a direct link to the router (unnumbered BGP, RFC 8950). Use it instead of
                    peerAddress.
                keepaliveTime:
                  type: string
                  description: How often the node tells the peer that it is alive, such as 30s.
                localASN:
                  type: integer
                  format: int64
                  minimum: 1
                  maximum: 4294967295
                  description: The AS number that the nodes use in sessions with this peer, in place of myASN.
                myASN:
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 4294967295
                  description: AS number of the nodes.
                nodeSelectors:
                  type: array
                  description: Selects the nodes that connect to this peer. If empty, all nodes do.
                  items:
                    type: object
                    description: A label selector. All its requirements must match. An empty selector matches everything.
                    x-kubernetes-map-type: atomic
                    properties:
                      matchExpressions:
                        type: array
                        description: Label selector requirements. All of them must match.
                        x-kubernetes-list-type: atomic
                        items:
                          type: object
                          required:
                            - key
                            - operator
                          description: A label selector requirement. The operator compares an object's label with the listed values.
                          properties:
                            key:
                              type: string
                              description: The label's key.
                            operator:
                              type: string
                              description: In, NotIn, Exists or DoesNotExist.
                            values:
                              type: array
                              description: The label values. In and NotIn need at least one. Exists and DoesNotExist allow none.
                              x-kubernetes-list-type: atomic
                              items:
                                type: string
                      matchLabels:
                        type: object
                        description: Labels that an object must have, with these values, to be selected.
                        additionalProperties:
                          type: string
                password:
                  type: string
                  description: Password of the session (TCP MD5). Anyone who may read the BGPPeer can see it, so prefer passwordSecret.
                passwordSecret:
                  type: object
                  description: A kubernetes.io/basic-auth Secret. The key named password in that Secret holds the password of the BGP
                    session (TCP MD5).
                  x-kubernetes-map-type: atomic
                  properties:
                    name:
                      type: string
                      description: Name of the Secret.
                    namespace:
                      type: string
                      description: This field is ignored. The Secret is read from the namespace of the BGPPeer.
                peerASN:
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 4294967295
                  description: AS number of the peer.
                peerAddress:
                  type: string
                  description: IP address of the peer.
                peerPort:
                  type: integer
                  minimum: 1
                  maximum: 16384
                  default: 179
                  description: TCP port of the peer.
                routerID:
                  type: string
                  description: The ID by which the peer knows the node, written like an IPv4 address.
                sourceAddress:
                  type: string
                  description: Source IP address of the BGP session.
                vrf:
                  type: string
                  description: Name of the Linux VRF in which the BGP session runs.
            status:
              type: object
              description: Unused for BGPPeer.
      served: true
      storage: true
      subresources:
        status: {}
  conversion:
    strategy: Webhook
    webhook:
      conversionReviewVersions:
        - v1beta1
        - v1beta2
      clientConfig:
        service:
          namespace: metallb-system
          name: metallb-webhook-service
          path: /convert
