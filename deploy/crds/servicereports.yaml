# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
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
          description: The problems with Services that the speaker of one node has found. The controller reads it and writes the
            conditions troupe.dev/SplitBrain and troupe.dev/Reachable into these Services.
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
                  description: The node of the reporting speaker.
                renewTime:
                  type: string
                  format: date-time
                  description: Time of the last report. It is renewed every 15 seconds while there are findings.
                findings:
                  type: array
                  maxItems: 500
                  description: The problems found. Empty if there are none.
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
                        description: "GossipSplit, BothAnnounce: another node also announces an address of the Service, as seen on the network
                          or by a third node that checks for split brain. NoReply: the elected node does not reply to
                          ARP or NDP. RequestsLost, RepliesLost, NotAnswering: the cause of that, as reported by the
                          elected node. NoSession: only BGP announces the Service, and no session of the node advertises
                          its routes."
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
                        description: A human-readable description with the nodes and the address.
                      nodes:
                        type: integer
                        minimum: 1
                        description: Number of nodes that must report this finding before the controller accepts it. Default 1.
      served: true
      storage: true
      subresources:
        status: {}
