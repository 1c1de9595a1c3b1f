# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: bfdprofiles.metallb.io
spec:
  group: metallb.io
  names:
    kind: BFDProfile
    listKind: BFDProfileList
    plural: bfdprofiles
    singular: bfdprofile
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - jsonPath: .spec.passiveMode
          name: Passive Mode
          type: boolean
        - jsonPath: .spec.transmitInterval
          name: Transmit Interval
          type: integer
        - jsonPath: .spec.receiveInterval
          name: Receive Interval
          type: integer
        - jsonPath: .spec.detectMultiplier
          name: Multiplier
          type: integer
      name: v1beta1
      schema:
        openAPIV3Schema:
          type: object
          description: Settings for BFD sessions (RFC 5880). BGPPeers refer to a profile by name.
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
              description: Timers and options of the BFD sessions that use this profile.
              properties:
                detectMultiplier:
                  type: integer
                  format: int32
                  minimum: 2
                  maximum: 255
                  description: BFD declares the session down after this number of missed packets (RFC 5880 §6.8.4).
                echoInterval:
                  type: integer
                  format: int32
                  minimum: 10
                  maximum: 60000
                  description: Minimum interval between received BFD echo packets, in milliseconds.
                echoMode:
                  type: boolean
                  description: If true, the node tests the link with BFD echo packets, which the router sends straight back (RFC 5880
                    §6.4).
                minimumTtl:
                  type: integer
                  format: int32
                  minimum: 1
                  maximum: 254
                  description: Minimum TTL of incoming BFD packets. This field applies only if other routers may lie between the node and
                    the peer (multihop BFD).
                passiveMode:
                  type: boolean
                  description: If true, the node waits for the peer to start the BFD session.
                receiveInterval:
                  type: integer
                  format: int32
                  minimum: 10
                  maximum: 60000
                  description: Minimum interval between received BFD control packets, in milliseconds.
                transmitInterval:
                  type: integer
                  format: int32
                  minimum: 10
                  maximum: 60000
                  description: Minimum interval between sent BFD control packets, in milliseconds.
            status:
              type: object
              description: Unused for BFDProfile.
      served: true
      storage: true
      subresources:
        status: {}
