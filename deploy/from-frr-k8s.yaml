# Additional permissions while Troupe replaces a MetalLB that hands BGP to frr-k8s. MetalLB's remaining speakers watch the
# FRRConfigurations of all namespaces, and exit without this right. Delete the role and its binding when all speakers are replaced.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: metallb-system:return-to-metallb-frr-k8s
  labels:
    app: metallb
rules:
  - apiGroups: [frrk8s.metallb.io]
    resources: [frrconfigurations]
    verbs: [get, list, watch, create, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: metallb-system:return-to-metallb-frr-k8s
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: metallb-system:return-to-metallb-frr-k8s
subjects:
  - kind: ServiceAccount
    name: speaker
    namespace: metallb-system
---
# While this ConfigMap exists, the speakers share the ports of BFD with the bfdd of frr-k8s. Keep it for as long as frr-k8s runs.
apiVersion: v1
kind: ConfigMap
metadata:
  name: troupe-share-bfd-ports
  namespace: metallb-system
  labels:
    app: metallb
