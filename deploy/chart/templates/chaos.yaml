{{- if .Values.chaos.enabled }}
# The daemons crash an actor only for a token of this ServiceAccount. No Pod runs as it, and it has no permissions.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: troupe-chaos
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "troupe.labels" . | nindent 4 }}
automountServiceAccountToken: false
{{- if .Values.rbac.create }}
---
# Bind this Role to the users who may run `troupe chaos`.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: troupe-chaos
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "troupe.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    resourceNames: [troupe-chaos]
    verbs: [create]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  - apiGroups: [""]
    resources: [pods/portforward]
    verbs: [get, create]
{{- end }}
{{- end }}
