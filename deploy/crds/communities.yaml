# Generated from kubernetes/resources by `npm run generate`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false
    controller-gen.kubebuilder.io/version: v0.19.0
  labels:
    app.kubernetes.io/part-of: metallb
  name: communities.metallb.io
spec:
  group: metallb.io
  names:
    kind: Community
    listKind: CommunityList
    plural: communities
    singular: community
  scope: Namespaced
  versions:
    - name: v1beta1
      schema:
        openAPIV3Schema:
          type: object
          description: Names for BGP communities.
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
              description: Community aliases that any BGPAdvertisement can use.
              properties:
                communities:
                  type: array
                  description: The communities that get a name.
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        description: The name that a BGPAdvertisement can use for the community.
                      value:
                        type: string
                        description: "The community: 65000:1, or large:65000:1:2 for a large community (RFC 8092)."
            status:
              type: object
              description: Unused for Community.
      served: true
      storage: true
      subresources:
        status: {}
