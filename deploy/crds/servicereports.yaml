# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: servicereports.troupe.dev
spec:
  group: troupe.dev
  names:
    kind: ServiceReport
    listKind: ServiceReportList
    plural: servicereports
    singular: servicereport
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
          description: A ServiceReport is internal to Troupe, and may change in any release. It lists the Service problems that a
            speaker has found. The controller turns them into the Service conditions troupe.dev/SplitBrain and
            troupe.dev/Reachable.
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
                - findings
              properties:
                node:
                  type: string
                  description: The node whose speaker wrote this report.
                renewTime:
                  type: string
                  format: date-time
                  description: When the speaker last wrote this ServiceReport. It does so every 15 seconds while a Service has a problem.
                findings:
                  type: array
                  maxItems: 500
                  description: The problems that the speaker has found with Services. Empty if there are none.
                  items:
                    type: object
                    required:
                      - namespace
                      - name
                      - uid
                      - reason
                      - message
                    properties:
                      namespace:
                        type: string
                        description: Namespace of the Service.
                      name:
                        type: string
                        description: Name of the Service.
                      uid:
                        type: string
                        description: UID of the Service.
                      reason:
                        description: "The problem that the speaker found. GossipSplit: ARP or NDP traffic shows that two nodes announce the
                          address. BothAnnounce: the records in the optional Redis server (the witness) show that two
                          nodes announce the address. NoReply: this node gets no ARP or NDP reply from the announcing
                          node. RequestsLost: ARP or NDP requests do not reach this node. RepliesLost: this node sends
                          ARP or NDP replies, but the replies are lost. NotAnswering: this node receives ARP or NDP
                          requests, but does not reply. NoSession: the Service relies on BGP, but no BGP session of this
                          node advertises it."
                        enum:
                          - GossipSplit
                          - BothAnnounce
                          - NoReply
                          - RequestsLost
                          - RepliesLost
                          - NotAnswering
                          - NoSession
                        type: string
                      message:
                        type: string
                        maxLength: 1024
                        description: A human-readable description of the problem.
                      nodes:
                        type: integer
                        minimum: 1
                        description: Minimum number of nodes that must report the same kind of problem with this Service before the controller
                          shows it in the Service's conditions. Defaults to 1.
      served: true
      storage: true
      subresources:
        status: {}
