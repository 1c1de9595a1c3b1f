# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: addresssources.troupe.dev
spec:
  group: troupe.dev
  names:
    kind: AddressSource
    listKind: AddressSourceList
    plural: addresssources
    singular: addresssource
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .status.conditions[?(@.type=="Ready")].status
          name: Ready
          type: string
        - jsonPath: .status.conditions[?(@.type=="Ready")].reason
          name: Reason
          type: string
        - jsonPath: .status.conditions[?(@.type=="Renewed")].status
          name: Renewed
          type: string
        - jsonPath: .status.prefix
          name: Prefix
          type: string
        - jsonPath: .status.node
          name: Node
          priority: 10
          type: string
      name: v1beta1
      schema:
        openAPIV3Schema:
          type: object
          required:
            - spec
          description: An AddressSource keeps the IPAddressPool of the same name up to date, from DHCP leases or from the router's
            IPv6 prefix. It needs the flag --address-sources, which the chart value addressSources.enabled sets.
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
              description: Where the addresses come from.
              x-kubernetes-validations:
                - message: dhcp or routerPrefix must be set
                  rule: has(self.dhcp) || has(self.routerPrefix)
              properties:
                dhcp:
                  type: object
                  description: Leases IPv4 addresses from the network's DHCP server.
                  properties:
                    spare:
                      type: integer
                      default: 2
                      minimum: 0
                      maximum: 256
                      description: The number of unused DHCP leases to keep ready, so that a new Service does not wait.
                    maximum:
                      type: integer
                      default: 32
                      minimum: 1
                      maximum: 256
                      description: The largest number of leases that Troupe takes from the DHCP server.
                    servers:
                      type: array
                      maxItems: 8
                      description: "The addresses of the DHCP servers to listen to. Default: the first server that grants a lease."
                      items:
                        type: string
                    identity:
                      type: string
                      minLength: 1
                      description: "Troupe invents a MAC address for each DHCP lease, and computes it from this text. Default: the UID of the
                        namespace kube-system."
                    sendFromSlotMac:
                      type: boolean
                      description: If true, DHCP packets are sent from the MAC address that Troupe invented for the lease. A switch with DHCP
                        snooping may require this. But a switch with port security may then disable the node's port.
                routerPrefix:
                  type: object
                  required:
                    - hosts
                  description: Forms IPv6 addresses from the prefix that the router advertises.
                  properties:
                    hosts:
                      type: string
                      description: The range of address endings to append to the router's prefix, such as ::100-::1ff.
                    prefixLength:
                      type: integer
                      default: 64
                      minimum: 32
                      maximum: 120
                      description: Each IPv6 address takes this many bits from the router's prefix, and the rest from routerPrefix.hosts. For
                        example, with 56, the prefix 2001:db8:0:1200::/64 and the ending ::5:0:0:0:1 give the address
                        2001:db8:0:1205::1.
                within:
                  type: array
                  maxItems: 64
                  description: New IP addresses are accepted only inside these CIDRs. By default, Troupe accepts IPv4 addresses in the
                    nodes' subnet, and IPv6 prefixes in the same /32 as the current prefix or a node's address.
                  items:
                    type: string
                interface:
                  type: string
                  description: "The node's interface that leads to the DHCP server and the router. Default: the interface of the default
                    route, or of the node's IP address."
                nodeSelectors:
                  type: array
                  description: "Selects the nodes that may talk to the DHCP server and the router. Default: all nodes."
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
                pool:
                  type: object
                  description: The labels, annotations and spec of the pool. Addresses that you list here stay in the pool, together with
                    those from the DHCP server or the router.
                  properties:
                    labels:
                      type: object
                      description: Labels of the pool.
                      additionalProperties:
                        type: string
                    annotations:
                      type: object
                      description: Annotations of the pool.
                      additionalProperties:
                        type: string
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
              description: What the network has given.
              properties:
                node:
                  type: string
                  description: The node whose speaker reported last.
                leases:
                  type: array
                  maxItems: 256
                  description: The DHCP leases in the pool.
                  items:
                    type: object
                    required:
                      - slot
                      - address
                      - server
                    properties:
                      slot:
                        type: integer
                        minimum: 0
                        description: The number from which the MAC is derived.
                      address:
                        type: string
                        description: The leased address.
                      previous:
                        type: string
                        description: The slot's address before the server changed it.
                      server:
                        type: string
                        description: The DHCP server that granted the lease.
                      mac:
                        type: string
                        description: The MAC under which the server lists the lease. No interface has it.
                      hostname:
                        type: string
                        description: The name that is sent to the server.
                      leaseSeconds:
                        type: integer
                        minimum: 0
                        description: The lease time that the server grants.
                      expires:
                        type: string
                        format: date-time
                        description: The lease lasts at least about this long.
                prefix:
                  type: string
                  description: The IPv6 prefix in the pool.
                router:
                  type: string
                  description: The link-local address of the router that advertises the prefix.
                conditions:
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                        description: "Ready: the pool has all the addresses that it should have. Renewed: no lease is overdue."
                      status:
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        type: string
                      reason:
                        type: string
                        description: The reason in one CamelCase word.
                      message:
                        type: string
                      lastTransitionTime:
                        type: string
                        format: date-time
      served: true
      storage: true
      subresources:
        status: {}
