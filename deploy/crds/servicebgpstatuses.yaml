# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: servicebgpstatuses.metallb.io
spec:
  group: metallb.io
  names:
    kind: ServiceBGPStatus
    listKind: ServiceBGPStatusList
    plural: servicebgpstatuses
    singular: servicebgpstatus
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .status.node
          name: Node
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
          description: The BGP peers to which a node announces a Service. Written by speakers.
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
              description: The BGP peers to which the node announces the Service.
              properties:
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
                peers:
                  type: array
                  description: BGPPeers to which the route is advertised, sorted.
                  items:
                    type: string
      served: true
      storage: true
      subresources:
        status: {}
