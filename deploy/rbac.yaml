# The ServiceAccounts and roles of the controller and the speaker. The accounts and roles have MetalLB's
# names, so this file replaces MetalLB's roles. The role metallb-system:return-to-metallb is for MetalLB's own programs: with
# it, its speakers and its controller still start. Delete that role and its binding when no Pod of MetalLB is left and you do
# not want to go back. A MetalLB with frr-k8s also needs from-frr-k8s.yaml.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: controller
  namespace: metallb-system
  labels:
    app: metallb
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: speaker
  namespace: metallb-system
  labels:
    app: metallb
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: metallb-system:controller
  labels:
    app: metallb
rules:
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [namespaces, nodes]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [services/status]
    verbs: [update]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
  # The CA of the webhooks is written into these two.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    verbs: [list, watch]
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [metallb-webhook-configuration]
    verbs: [get, update]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [list, watch]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames: [bgppeers.metallb.io]
    verbs: [get, update]
  # To authenticate and authorize requests for /metrics.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: metallb-system:speaker
  labels:
    app: metallb
rules:
  - apiGroups: [""]
    resources: [services, nodes, namespaces]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: pod-lister
  namespace: metallb-system
  labels:
    app: metallb
rules:
  - apiGroups: [metallb.io]
    resources: [bfdprofiles, bgpadvertisements, bgppeers, communities, ipaddresspools, l2advertisements]
    verbs: [list, watch]
  - apiGroups: [metallb.io]
    resources: [configurationstates]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [metallb.io]
    resources: [configurationstates/status]
    verbs: [patch]
  # The Pod that a program runs in owns the objects that the program writes.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: controller
  namespace: metallb-system
  labels:
    app: metallb
rules:
  - apiGroups: [metallb.io]
    resources: [ipaddresspools]
    verbs: [get]
  - apiGroups: [metallb.io]
    resources: [ipaddresspools/status]
    verbs: [update]
  - apiGroups: [troupe.dev]
    resources: [servicereports, silentnodereports]
    verbs: [list, watch]
  # Retained addresses.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [troupe-address-retention]
    verbs: [list, watch, create, patch]
  # The memberlist Secret and the webhook certificates are created here.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list, watch, create, update]
  - apiGroups: [apps]
    resources: [deployments]
    resourceNames: [controller]
    verbs: [get]
  # Leader election; without this role, run only one controller.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: speaker
  namespace: metallb-system
  labels:
    app: metallb
rules:
  - apiGroups: [metallb.io]
    resources: [servicel2statuses, servicebgpstatuses]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [metallb.io]
    resources: [servicel2statuses/status, servicebgpstatuses/status]
    verbs: [patch]
  # BGP session states. They are not written without the CRD or these rules.
  - apiGroups: [troupe.dev]
    resources: [bgpsessionstates]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [troupe.dev]
    resources: [bgpsessionstates/status]
    verbs: [patch]
  # The speaker's reports on Services and other nodes, which the controller evaluates.
  - apiGroups: [troupe.dev]
    resources: [servicereports, silentnodereports]
    verbs: [create, patch]
  # The other speakers.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  # Passwords of BGP peers; the gossip key, until kubelet has mounted it.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list, watch]
  # `bgpextras`, as MetalLB's speakers read it, and `troupe-share-bfd-ports`.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: metallb-system:controller
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: metallb-system:controller
subjects:
  - kind: ServiceAccount
    name: controller
    namespace: metallb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: metallb-system:speaker
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: metallb-system:speaker
subjects:
  - kind: ServiceAccount
    name: speaker
    namespace: metallb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: pod-lister
  namespace: metallb-system
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: pod-lister
subjects:
  - kind: ServiceAccount
    name: controller
    namespace: metallb-system
  - kind: ServiceAccount
    name: speaker
    namespace: metallb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: controller
  namespace: metallb-system
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: controller
subjects:
  - kind: ServiceAccount
    name: controller
    namespace: metallb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: speaker
  namespace: metallb-system
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: speaker
subjects:
  - kind: ServiceAccount
    name: speaker
    namespace: metallb-system
---
# MetalLB's programs watch these two kinds in all namespaces, and exit without this right.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: metallb-system:return-to-metallb
  labels:
    app: metallb
rules:
  - apiGroups: [metallb.io]
    resources: [servicel2statuses, configurationstates]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: metallb-system:return-to-metallb
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: metallb-system:return-to-metallb
subjects:
  - kind: ServiceAccount
    name: controller
    namespace: metallb-system
  - kind: ServiceAccount
    name: speaker
    namespace: metallb-system
---
# A speaker empties and deletes the FRRConfiguration that MetalLB's speaker has left for its node, or frr-k8s would keep the
# BGP sessions. It can create none.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: take-over-frr-k8s
  namespace: metallb-system
  labels:
    app: metallb
rules:
  - apiGroups: [frrk8s.metallb.io]
    resources: [frrconfigurations]
    verbs: [get, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: take-over-frr-k8s
  namespace: metallb-system
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: take-over-frr-k8s
subjects:
  - kind: ServiceAccount
    name: speaker
    namespace: metallb-system
