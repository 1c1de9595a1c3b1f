# Permissions for --connection-draining. A stopping speaker keeps its nftables table only if a DaemonSet still has the flag.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: connection-draining-speaker
  namespace: metallb-system
  labels:
    app: metallb
rules:
  - apiGroups: [apps]
    resources: [daemonsets]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: connection-draining-speaker
  namespace: metallb-system
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: connection-draining-speaker
subjects:
  - kind: ServiceAccount
    name: speaker
    namespace: metallb-system
