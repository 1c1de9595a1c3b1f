# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: bgpadvertisements.metallb.io
spec:
  group: metallb.io
  names:
    kind: BGPAdvertisement
    listKind: BGPAdvertisementList
    plural: bgpadvertisements
    singular: bgpadvertisement
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.ipAddressPools
          name: IPAddressPools
          type: string
        - jsonPath: .spec.ipAddressPoolSelectors
          name: IPAddressPool Selectors
          type: string
        - jsonPath: .spec.peers
          name: Peers
          type: string
        - jsonPath: .spec.nodeSelectors
          name: Node Selectors
          priority: 10
          type: string
      name: v1beta1
      schema:
        openAPIV3Schema:
          type: object
          description: Announces the addresses of pools to BGP peers.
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
              description: Selects the pools to announce by BGP and the peers to announce them to, and sets the route attributes.
              x-kubernetes-validations:
                - message: serviceSelectors and aggregationLength are mutually exclusive, can only be used together with default
                    aggregationLength (32) and aggregationLengthV6 (128)
                  rule: "!has(self.serviceSelectors) || self.serviceSelectors.size() == 0 || ((!has(self.aggregationLength) ||
                    self.aggregationLength == 32) && (!has(self.aggregationLengthV6) || self.aggregationLengthV6 ==
                    128))"
              properties:
                aggregationLength:
                  type: integer
                  format: int32
                  minimum: 1
                  default: 32
                  description: Prefix length of the announced IPv4 routes. With 32, each address has its own route.
                aggregationLengthV6:
                  type: integer
                  format: int32
                  default: 128
                  description: Prefix length of the announced IPv6 routes. With 128, each address has its own route.
                asPathPrepend:
                  type: integer
                  minimum: 1
                  maximum: 10
                  description: How many times the node adds its AS number to a route's AS path. A longer path makes routers prefer other
                    routes. It applies only to routers with another AS number (eBGP).
                communities:
                  type: array
                  description: The nodes attach these BGP communities (tags) to the routes. Each entry looks like 65000:1 or
                    large:65000:1:2, or is a name that a Community object defines.
                  items:
                    type: string
                ipAddressPoolSelectors:
                  type: array
                  description: Label selectors for the IPAddressPools to announce. If both ipAddressPoolSelectors and ipAddressPools are
                    empty, all pools are announced.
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
                ipAddressPools:
                  type: array
                  description: The names of the IPAddressPools to announce. Unknown names are ignored.
                  items:
                    type: string
                localPref:
                  type: integer
                  format: int32
                  description: The local preference of the routes. A router prefers the route with the highest value. The value is sent
                    only to routers that have the same AS number as the nodes (iBGP).
                nodeSelectors:
                  type: array
                  description: Selects the nodes that announce the routes. If empty, all nodes do.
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
                peers:
                  type: array
                  description: The names of the BGPPeers that receive the routes to the Service addresses. If empty, all peers receive the
                    routes.
                  items:
                    type: string
                serviceSelectors:
                  type: array
                  description: Only Services that match one of these label selectors are announced. If this field is set,
                    aggregationLength must be 32 and aggregationLengthV6 must be 128, so that each address has its own
                    route.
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
            status:
              type: object
              description: Unused for BGPAdvertisement.
      served: true
      storage: true
      subresources:
        status: {}
