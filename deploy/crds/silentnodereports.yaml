# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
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
          description: A SilentNodeReport is internal to Troupe, and may change in any release. It lists the nodes that a speaker
            cannot reach. The controller uses these reports to detect dead nodes.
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
                  description: The node whose speaker wrote this report.
                renewTime:
                  type: string
                  format: date-time
                  description: Time at which the speaker last wrote this report of unreachable nodes. The speaker updates this time
                    regularly while it cannot reach another node.
                silent:
                  type: array
                  maxItems: 32
                  description: The nodes that do not answer the speaker's reachability probes. Empty if all nodes answer.
                  items:
                    type: object
                    required:
                      - node
                      - forMilliseconds
                    properties:
                      node:
                        type: string
                        description: Name of the unresponsive node.
                      forMilliseconds:
                        type: integer
                        minimum: 0
                        description: Time in milliseconds for which the node has not answered reachability probes.
                answered:
                  type: array
                  maxItems: 32
                  description: The nodes that are known to be alive because they answer the speaker's reachability probes.
                  items:
                    type: string
      served: true
      storage: true
      subresources:
        status: {}
