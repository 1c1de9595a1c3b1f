# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: configurationstates.metallb.io
spec:
  group: metallb.io
  names:
    kind: ConfigurationState
    listKind: ConfigurationStateList
    plural: configurationstates
    singular: configurationstate
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .status.result
          name: Result
          type: string
        - jsonPath: .status.errorSummary
          name: ErrorSummary
          type: string
        - jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
      name: v1beta1
      schema:
        openAPIV3Schema:
          type: object
          description: Whether the controller, or the speaker of one node, accepted the current configuration. The label
            metallb.io/component-type is controller or speaker. The label metallb.io/node-name names a speaker's node.
          properties:
            apiVersion:
              type: string
              description: Group and version of this object's schema.
            kind:
              type: string
              description: The kind of this object.
            metadata:
              type: object
            status:
              type: object
              description: Whether the controller or speaker accepted the configuration.
              properties:
                conditions:
                  type: array
                  description: Conditions that show whether the configuration is valid. The controller sets the condition type
                    poolReconcilerValid, and a speaker sets the type configReconcilerValid.
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                  items:
                    type: object
                    required:
                      - lastTransitionTime
                      - message
                      - reason
                      - status
                      - type
                    description: A condition that shows whether the controller or speaker accepted the configuration resources, such as
                      IPAddressPools and BGPPeers.
                    properties:
                      lastTransitionTime:
                        type: string
                        format: date-time
                        description: The time at which this condition was last reported.
                      message:
                        type: string
                        maxLength: 32768
                        description: The error message. Empty if there is no error.
                      observedGeneration:
                        type: integer
                        format: int64
                        minimum: 0
                        description: The metadata.generation on which this condition is based.
                      reason:
                        type: string
                        minLength: 1
                        maxLength: 1024
                        pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                        description: The reason in one CamelCase word.
                      status:
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        description: True if the configuration was accepted. False if the configuration has an error.
                        type: string
                      type:
                        type: string
                        maxLength: 316
                        pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                        description: Name of the condition.
                errorSummary:
                  type: string
                  description: Messages of the failing conditions, one per line. Empty if the configuration is valid.
                result:
                  enum:
                    - Valid
                    - Invalid
                    - Unknown
                  description: Whether the controller or the speaker found the configuration valid.
                  type: string
      served: true
      storage: true
      subresources:
        status: {}
