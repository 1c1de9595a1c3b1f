apiVersion: v1
kind: ConfigMap
metadata: {name: metallb-excludel2}
data:
  excludel2.yaml: |
    announcedInterfacesToExclude: [^cali.*, ^cbr.*, ^cni.*, ^docker.*, ^dummy.*, ^flannel.*, ^kube-ipvs.*, ^lo$,
      ^lxcbr.*, ^nodelocaldns.*, ^tunl.*, ^veth.*, ^virbr.*]
---
apiVersion: v1
kind: Secret
metadata: {name: metallb-webhook-cert}
---
apiVersion: v1
kind: Service
metadata: {name: metallb-webhook-service}
spec:
  ports: [{port: 443, targetPort: 9443}]
  selector:
    app.kubernetes.io/name: metallb
    app.kubernetes.io/instance: {{ .Release.Name }}
    app.kubernetes.io/component: controller
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: metallb-webhook-configuration}
webhooks:
  - name: ipaddresspoolvalidationwebhook.metallb.io
    admissionReviewVersions: [v1]
    failurePolicy: Fail
    sideEffects: None
    clientConfig:
      service:
        name: metallb-webhook-service
        namespace: {{ .Release.Namespace }}
        path: /validate-metallb-io-v1beta1-ipaddresspool
    rules:
      - {apiGroups: [metallb.io], apiVersions: [v1beta1], operations: [CREATE, UPDATE], resources: [ipaddresspools]}
{{- range $of := list "controller" "speaker" }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: metallb-{{ $of }}}
---
# Broader than MetalLB's: this chart does not test permissions.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "metallb:{{ $of }}"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "metallb:{{ $of }}"}
subjects: [{kind: ServiceAccount, name: metallb-{{ $of }}, namespace: {{ $.Release.Namespace }}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "metallb:{{ $of }}"}
rules: [{apiGroups: ["*"], resources: ["*"], verbs: ["*"]}]
{{- end }}
---
# A CRD of frr-k8s. If Helm deleted it, the users' own objects would be deleted too.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: frrconfigurations.frrk8s.metallb.io}
spec:
  group: frrk8s.metallb.io
  scope: Namespaced
  names: {kind: FRRConfiguration, listKind: FRRConfigurationList, plural: frrconfigurations, singular: frrconfiguration}
  versions:
    - name: v1beta1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
