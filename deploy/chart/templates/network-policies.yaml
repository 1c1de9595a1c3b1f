{{- /* Speakers use the node's network, where no NetworkPolicy applies. */}}
{{- if .Values.networkpolicies.enabled }}
{{- if .Values.networkpolicies.defaultDeny }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: default-deny
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "troupe.labels" . | nindent 4 }}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
{{- end }}
{{- if .Values.controller.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: controller
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "troupe.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "troupe.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: controller
  policyTypes: [Ingress, Egress]
  egress:
    - ports:
        - port: {{ .Values.networkpolicies.apiPort }}
    {{- /* The controller probes nodes that speakers report as silent. */}}
    - ports:
        - port: {{ .Values.speaker.memberlist.mlBindPort }}
        - port: {{ .Values.prometheus.metricsPort }}
  ingress:
    - ports:
        - port: metricshttps
        {{- if ne .Values.controller.webhookMode "disabled" }}
        - port: webhook-server
        {{- end }}
{{- end }}
{{- end }}
