# Roles for people. Nobody has the viewer's or the debugger's until you bind them: see docs/reference/security.md.
# Whoever has Kubernetes' role `view`, `edit` or `admin` may read these kinds. BGPPeers are left out, because they can hold a password.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: metallb-system:aggregate-to-view
  labels:
    app: metallb
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [metallb.io]
    resources: [bfdprofiles, bgpadvertisements, communities, ipaddresspools, l2advertisements, servicebgpstatuses, servicel2statuses]
    verbs: [get, list, watch]
  - apiGroups: [troupe.dev]
    resources: [addresssources, bgpsessionstates]
    verbs: [get, list, watch]
---
# With the Role below: `troupe status`, `get`, `explain` and `diagnose --no-probe`.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: metallb-system:viewer
  labels:
    app: metallb
rules:
  - apiGroups: [""]
    resources: [namespaces, nodes, services]
    verbs: [get, list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [get, list, watch]
  # `diagnose` also finds the resources that were created in the wrong namespace.
  - apiGroups: [metallb.io]
    resources: [bfdprofiles, bgpadvertisements, bgppeers, communities, ipaddresspools, l2advertisements]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: viewer
  namespace: metallb-system
  labels:
    app: metallb
rules:
  - apiGroups: [metallb.io]
    resources: [configurationstates, servicebgpstatuses, servicel2statuses]
    verbs: [get, list, watch]
  - apiGroups: [troupe.dev]
    resources: [addresssources, bgpsessionstates, servicereports, silentnodereports]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [configmaps, events, pods, pods/log]
    verbs: [get, list, watch]
  - apiGroups: [apps]
    resources: [daemonsets, deployments]
    verbs: [get, list, watch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch]
  # To ask the daemons. A speaker uses its node's network, so this reaches every port on the node's loopback address.
  - apiGroups: [""]
    resources: [pods/portforward]
    verbs: [get, create]
---
# In addition to the viewer's roles: the token for probes and `troupe capture`.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: debugger
  namespace: metallb-system
  labels:
    app: metallb
rules:
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    resourceNames: [default]
    verbs: [create]
