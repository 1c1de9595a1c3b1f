# Additional permissions for --dead-node-endpoints=fence, which removes the Pods of a dead node from all Services.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: metallb-system:fence-dead-nodes
  labels:
    app: metallb
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  # The kube-controller-manager that would update them may have run on the dead node.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: metallb-system:fence-dead-nodes
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: metallb-system:fence-dead-nodes
subjects:
  - kind: ServiceAccount
    name: controller
    namespace: metallb-system
---
# A renewed kubelet Lease proves that the node is alive.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fence-dead-nodes
  namespace: kube-node-lease
  labels:
    app: metallb
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fence-dead-nodes
  namespace: kube-node-lease
  labels:
    app: metallb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fence-dead-nodes
subjects:
  - kind: ServiceAccount
    name: controller
    namespace: metallb-system
---
# A speaker may write only the reports of its own node. This policy and its binding need Kubernetes 1.30 or later.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: troupe-own-node-reports
  labels:
    app: metallb
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [troupe.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [silentnodereports, servicereports]
  matchConditions:
    - name: service-account-of-this-namespace
      expression: "request.userInfo.username.startsWith('system:serviceaccount:' + request.namespace + ':')"
    - name: token-names-a-node
      expression: "has(request.userInfo.extra) && 'authentication.kubernetes.io/node-name' in request.userInfo.extra"
  variables:
    - name: node
      expression: "request.userInfo.extra['authentication.kubernetes.io/node-name'][0]"
  validations:
    - expression: object.metadata.name == variables.node && object.spec.node == variables.node
      messageExpression: "'the speaker of ' + variables.node + ' may write only the report of its own node'"
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: troupe-own-node-reports
  labels:
    app: metallb
spec:
  policyName: troupe-own-node-reports
  validationActions: [Deny]
