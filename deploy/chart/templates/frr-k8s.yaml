{{- /* The permissions that a speaker needs to use an external frr-k8s, or to stop using it. */}}
{{- if and .Values.rbac.create .Values.speaker.enabled (or .Values.frrk8s.external .Values.frrk8s.namespace) }}
{{- $name := printf "%s:frr-k8s" (include "troupe.fullName" .) }}
{{- $namespace := .Values.frrk8s.namespace | default .Release.Namespace }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "troupe.labels" . | nindent 4 }}
rules:
  - apiGroups: [frrk8s.metallb.io]
    resources: [frrconfigurations]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [frrk8s.metallb.io]
    resources: [bgpsessionstates]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "troupe.labels" . | nindent 4 }}
rules:
  # FRR's configuration errors.
  - apiGroups: [frrk8s.metallb.io]
    resources: [frrnodestates]
    verbs: [list, watch]
{{- range $kind := list "Role" "ClusterRole" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $name }}
  {{- if eq $kind "Role" }}
  namespace: {{ $namespace | quote }}
  {{- end }}
  labels:
    {{- include "troupe.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "troupe.speakerAccount" $ }}
    namespace: {{ $.Release.Namespace | quote }}
{{- end }}
{{- end }}
