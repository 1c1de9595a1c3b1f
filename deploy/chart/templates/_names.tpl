{{/* Names and labels are those of MetalLB's chart, so that `helm upgrade` replaces an installed MetalLB in place. */}}

{{/* For a subchart with an alias, .Chart.Name is the alias. MetalLB's chart uses it in the same way. */}}
{{- define "troupe.name" -}}
{{ .Values.nameOverride | default (eq .Chart.Name "troupe" | ternary "metallb" .Chart.Name) | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- define "troupe.fullName" -}}
{{- $name := include "troupe.name" . -}}
{{- $full := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) -}}
{{ .Values.fullnameOverride | default $full | trunc 63 | trimSuffix "-" }}
{{- end }}

{{/* These cannot change while a workload exists. */}}
{{- define "troupe.selectorLabels" -}}
app.kubernetes.io/name: {{ include "troupe.name" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "troupe.labels" -}}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{ include "troupe.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "troupe.gossipSecretName" -}}
{{ .Values.speaker.secretName | default (printf "%s-memberlist" (include "troupe.fullName" .)) | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- define "troupe.controllerAccount" -}}
{{- $own := printf "%s-controller" (include "troupe.fullName" .) -}}
{{ .Values.controller.serviceAccount.name | default (.Values.controller.serviceAccount.create | ternary $own "default") }}
{{- end }}

{{- define "troupe.speakerAccount" -}}
{{- $own := printf "%s-speaker" (include "troupe.fullName" .) -}}
{{ .Values.speaker.serviceAccount.name | default (.Values.speaker.serviceAccount.create | ternary $own "default") }}
{{- end }}

{{/* Introduces the options of an upgrade that keeps the other values. Only its owner knows the command for a parent chart. */}}
{{- define "troupe.upgrade" -}}
{{- if .Chart.IsRoot -}}
helm upgrade {{ .Release.Name }} deploy/chart -n {{ .Release.Namespace }} --reset-then-reuse-values
{{- else -}}
upgrade your chart, with the prefix "{{ .Chart.Name }}." before any key
{{- end -}}
{{- end }}
