# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: silentnodereports.troupe.dev
spec:
  group: troupe.dev
  names:
    kind: SilentNodeReport
    listKind: SilentNodeReportList
    plural: silentnodereports
    singular: silentnodereport
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.renewTime
          name: Renewed
          type: date
      name: v1beta1
      schema:
        openAPIV3Schema:
          type: object
          required:
            - spec
          description: The nodes that do not answer the speaker of one node. The controller reads these reports and decides
            whether a node is dead.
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
                - node
                - renewTime
                - silent
                - answered
              properties:
                node:
                  type: string
                  description: The node of the reporting speaker.
                renewTime:
                  type: string
                  format: date-time
                  description: Time of the last report. The speaker renews it every second while any node does not answer.
                silent:
                  type: array
                  maxItems: 32
                  description: The nodes that do not answer the reporting speaker. Empty if all nodes answer.
                  items:
                    type: object
                    required:
                      - node
                      - forMilliseconds
                    properties:
                      node:
                        type: string
                        description: Name of the node.
                      forMilliseconds:
                        type: integer
                        minimum: 0
                        description: How long the node has not answered the reporting speaker.
                answered:
                  type: array
                  maxItems: 32
                  description: The nodes that still answer the reporting speaker.
                  items:
                    type: string
      served: true
      storage: true
      subresources:
        status: {}
