{{- /* Binds the roles of user-roles.yaml. A debugger is a viewer, too. */}}
{{- if .Values.rbac.create }}
{{- $full := include "troupe.fullName" . }}
{{- $debuggers := .Values.rbac.debuggers | default list }}
{{- $viewers := concat (.Values.rbac.viewers | default list) $debuggers }}
{{- range list (list "ClusterRole" ":viewer" $viewers) (list "Role" "-viewer" $viewers) (list "Role" "-debugger" $debuggers) }}
{{- $kind := index . 0 }}
{{- $name := print $full (index . 1) }}
{{- with index . 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $name }}
  {{- if eq $kind "Role" }}
  namespace: {{ $.Release.Namespace | quote }}
  {{- end }}
  labels:
    {{- include "troupe.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $name }}
subjects:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
