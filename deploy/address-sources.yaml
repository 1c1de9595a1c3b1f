# Additional permissions for --address-sources, which fills pools from DHCP or from the router's IPv6 prefix.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: address-sources-controller
  namespace: metallb-system
  labels:
    app: metallb
rules:
  - apiGroups: [troupe.dev]
    resources: [addresssources]
    verbs: [list, watch]
  - apiGroups: [troupe.dev]
    resources: [addresssources/status]
    verbs: [patch]
  - apiGroups: [metallb.io]
    resources: [ipaddresspools]
    verbs: [create, patch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [troupe-address-sources]
    verbs: [list, watch, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: address-sources-controller
  namespace: metallb-system
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: address-sources-controller
subjects:
  - kind: ServiceAccount
    name: controller
    namespace: metallb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: address-sources-speaker
  namespace: metallb-system
  labels:
    app: metallb
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [troupe-address-sources]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: address-sources-speaker
  namespace: metallb-system
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: address-sources-speaker
subjects:
  - kind: ServiceAccount
    name: speaker
    namespace: metallb-system
