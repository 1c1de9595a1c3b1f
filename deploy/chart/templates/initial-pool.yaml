{{- /* The controller creates the first pool, and records in a ConfigMap that there has been one. */}}
{{- if and .Values.initialAddresses .Values.rbac.create }}
{{- $name := printf "%s-initial-pool" (include "troupe.fullName" .) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "troupe.labels" . | nindent 4 }}
rules:
  - apiGroups: [metallb.io]
    resources: [ipaddresspools, l2advertisements]
    verbs: [create]
  {{- if kindIs "string" .Values.initialAddresses }}
  - apiGroups: [troupe.dev]
    resources: [addresssources]
    verbs: [create]
  {{- end }}
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [troupe-initial-pool]
    verbs: [list, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "troupe.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "troupe.controllerAccount" . }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
