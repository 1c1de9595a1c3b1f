# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: ipaddresspools.metallb.io
spec:
  group: metallb.io
  names:
    kind: IPAddressPool
    listKind: IPAddressPoolList
    plural: ipaddresspools
    singular: ipaddresspool
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.autoAssign
          name: Auto Assign
          type: boolean
        - jsonPath: .spec.avoidBuggyIPs
          name: Avoid Buggy IPs
          type: boolean
        - jsonPath: .spec.addresses
          name: Addresses
          type: string
      name: v1beta1
      schema:
        openAPIV3Schema:
          type: object
          required:
            - spec
          description: A pool of addresses for Services of type LoadBalancer.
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
                - addresses
              description: The addresses of the pool, and the Services that may use them.
              properties:
                addresses:
                  type: array
                  description: "Address ranges: a CIDR prefix, or the first and last address joined by a dash."
                  items:
                    type: string
                autoAssign:
                  type: boolean
                  default: true
                  description: If false, the pool is used only by Services that request it by name or request one of its addresses.
                avoidBuggyIPs:
                  type: boolean
                  default: false
                  description: If true, skips addresses ending in .0 or .255.
                serviceAllocation:
                  type: object
                  description: Restricts which Services may use the pool, and sets its priority when several pools match a Service.
                  properties:
                    namespaceSelectors:
                      type: array
                      description: Selects, by label, the namespaces whose Services may use the pool. They are added to the namespaces that
                        serviceAllocation.namespaces lists.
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
                    namespaces:
                      type: array
                      description: Namespaces whose Services may use the pool.
                      items:
                        type: string
                    priority:
                      type: integer
                      description: Pools with a lower value are tried first. Pools with 0 or no priority are tried last.
                    serviceSelectors:
                      type: array
                      description: Selects, by label, the Services that may use the pool. A Service must match at least one selector.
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
              required:
                - assignedIPv4
                - assignedIPv6
                - availableIPv4
                - availableIPv6
              description: How full the pool is.
              properties:
                assignedIPv4:
                  type: integer
                  format: int64
                  description: IPv4 addresses in use.
                assignedIPv6:
                  type: integer
                  format: int64
                  description: IPv6 addresses in use.
                availableIPv4:
                  type: integer
                  format: int64
                  description: IPv4 addresses still free.
                availableIPv6:
                  type: integer
                  format: int64
                  description: IPv6 addresses still free.
      served: true
      storage: true
      subresources:
        status: {}
