# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: l2advertisements.metallb.io
spec:
  group: metallb.io
  names:
    kind: L2Advertisement
    listKind: L2AdvertisementList
    plural: l2advertisements
    singular: l2advertisement
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.ipAddressPools
          name: IPAddressPools
          type: string
        - jsonPath: .spec.ipAddressPoolSelectors
          name: IPAddressPool Selectors
          type: string
        - jsonPath: .spec.interfaces
          name: Interfaces
          type: string
        - jsonPath: .spec.nodeSelectors
          name: Node Selectors
          priority: 10
          type: string
      name: v1beta1
      schema:
        openAPIV3Schema:
          type: object
          description: Announces the addresses of pools on the local network, by ARP for IPv4 and NDP for IPv6.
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
              description: Selects the pools to announce by ARP and NDP, and the nodes and interfaces that announce them.
              properties:
                interfaces:
                  type: array
                  description: The interfaces on which to answer ARP and NDP. If empty, all interfaces are used, except those of
                    containers and virtual machines.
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
                nodeSelectors:
                  type: array
                  description: Selects the nodes that may announce the pools. If empty, all nodes may.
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
                preferredNodeSelectors:
                  type: array
                  description: The nodes to prefer for announcing an address. Each entry adds its weight to the nodes that it matches, and
                    the eligible node with the highest total announces the address.
                  items:
                    type: object
                    required:
                      - preference
                      - weight
                    description: A label selector for nodes, and a weight that says how strongly those nodes are preferred for announcing an
                      address.
                    properties:
                      preference:
                        type: object
                        description: Selects, by label, the nodes that are preferred for announcing an address. An empty selector matches every
                          node that may announce.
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
                      weight:
                        type: integer
                        format: int32
                        minimum: 1
                        maximum: 100
                        description: How strongly a matching node is preferred for announcing an address. The weights of all entries that match
                          a node add up.
                serviceSelectors:
                  type: array
                  description: Only Services that match one of these label selectors are announced. If empty, all Services are.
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
              description: Unused for L2Advertisement.
      served: true
      storage: true
      subresources:
        status: {}
