# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: servicel2statuses.metallb.io
spec:
  group: metallb.io
  names:
    kind: ServiceL2Status
    listKind: ServiceL2StatusList
    plural: servicel2statuses
    singular: servicel2status
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .status.node
          name: Allocated Node
          type: string
        - jsonPath: .status.serviceName
          name: Service Name
          type: string
        - jsonPath: .status.serviceNamespace
          name: Service Namespace
          type: string
      name: v1beta1
      schema:
        openAPIV3Schema:
          type: object
          description: Shows which node receives the traffic of a Service in layer 2 mode. Written by speakers.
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
              description: The node and the interfaces that receive the traffic of the Service.
              properties:
                interfaces:
                  type: array
                  description: The interfaces that answer ARP and NDP requests for the Service's address. Empty means all interfaces of
                    the node.
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        description: Name of the interface.
                node:
                  type: string
                  description: The announcing node.
                  x-kubernetes-validations:
                    - message: Value is immutable
                      rule: self == oldSelf
                serviceName:
                  type: string
                  description: Name of the Service.
                  x-kubernetes-validations:
                    - message: Value is immutable
                      rule: self == oldSelf
                serviceNamespace:
                  type: string
                  description: Namespace of the Service.
                  x-kubernetes-validations:
                    - message: Value is immutable
                      rule: self == oldSelf
      served: true
      storage: true
      subresources:
        status: {}
