{{/* Templates that the controller's and the speaker's Pods share. Each takes a dict: `root`, the chart's scope, and `of`, controller
or speaker. */}}

{{/* Values files that were written for MetalLB often name its default repository. It is replaced by Troupe's. */}}
{{- define "troupe.image" -}}
{{- $image := (index .root.Values .of).image -}}
{{- $repository := $image.repository | default "troupe.invalid/troupe" -}}
{{- if eq $repository (printf "quay.io/metallb/%s" .of) -}}{{- $repository = "troupe.invalid/troupe" -}}{{- end -}}
{{- $tag := empty (include "troupe.metallbTag" $image) | ternary $image.tag "" | default .root.Chart.AppVersion -}}
{{ include "troupe.imageReference" (dict "repository" $repository "tag" $tag "digest" $image.digest) }}
{{- end }}

{{/* Takes `repository`, `tag` and `digest`. The digest replaces one that is part of the tag. */}}
{{- define "troupe.imageReference" -}}
{{ .repository }}:{{ if .digest }}{{ toString .tag | splitList "@" | first }}@{{ .digest }}{{ else }}{{ .tag }}{{ end }}
{{- end }}

{{/* A resource with a limit gets no default request, which might exceed it. Kubernetes then requests the limit. */}}
{{- define "troupe.podResources" -}}
{{- $resources := deepCopy ((index .root.Values .of).resources | default dict) -}}
{{- $requests := $resources.requests | default dict -}}
{{- range $name, $amount := eq .of "speaker" | ternary (dict "cpu" "50m" "memory" "96Mi") (dict "cpu" "10m" "memory" "64Mi") -}}
{{- if not (or (hasKey $requests $name) (hasKey ($resources.limits | default dict) $name)) -}}
{{- $_ := set $resources "requests" (set $requests $name $amount) -}}
{{- end -}}
{{- end -}}
resources:
  {{- toYaml $resources | nindent 2 }}
{{- end }}

{{/* Annotations and labels of the Pod. */}}
{{- define "troupe.podMetadata" -}}
{{- $own := index .root.Values .of -}}
{{- $annotations := dict -}}
{{- if .root.Values.prometheus.scrapeAnnotations -}}
{{- $annotations = dict "prometheus.io/scrape" "true" "prometheus.io/scheme" "https" "prometheus.io/port" (toString .root.Values.prometheus.metricsPort) -}}
{{- end -}}
{{- with merge (dict) ($own.podAnnotations | default dict) $annotations -}}
annotations:
  {{- toYaml . | nindent 2 }}
{{ end -}}
labels:
  {{- include "troupe.selectorLabels" .root | nindent 2 }}
  app.kubernetes.io/component: {{ .of }}
  {{- /* The plain manifests have the label "component", so the commands in the docs work with both. */}}
  {{- range $label, $value := merge (dict) ($own.labels | default dict) (dict "component" .of) }}
  {{ $label }}: {{ $value | quote }}
  {{- end }}
{{- end }}

{{/* Fields of the Pod's spec that are copied from the values. */}}
{{- define "troupe.podFields" -}}
{{- $own := index .root.Values .of -}}
{{- with .root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $field := list "priorityClassName" "runtimeClassName" }}
{{- with index $own $field }}
{{ $field }}: {{ . }}
{{- end }}
{{- end }}
{{- with $own.securityContext }}
securityContext:
  {{- /* Helm merges the default runAsNonRoot into a context that asks for root, and kubelet would reject the Pod. */}}
  {{- toYaml (eq (toString .runAsUser) "0" | ternary (omit . "runAsNonRoot") .) | nindent 2 }}
{{- end }}
nodeSelector:
  {{- toYaml (merge (dict) ($own.nodeSelector | default dict) (dict "kubernetes.io/os" "linux")) | nindent 2 }}
{{- with $own.affinity }}
affinity:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Flags that both daemons take. */}}
{{- define "troupe.sharedArguments" -}}
{{- $own := index .root.Values .of -}}
{{- $values := .root.Values -}}
- --port={{ $values.prometheus.metricsPort }}
- --health-probe-port={{ $own.livenessProbe.port }}
{{- /* An emptyDir would make `kubectl drain` refuse a controller. The Pod's /dev/shm outlives a container, too. */}}
- --history-dir={{ eq .of "speaker" | ternary "/var/lib/troupe" "/dev/shm/troupe" }}
{{- with $own.logLevel }}
- --log-level={{ . }}
{{- end }}
{{- if include "troupe.hasAddressSources" .root }}
- --address-sources
{{- end }}
{{- with $values.apiServer.address }}
- {{ printf "--api-server-address=%s" . | quote }}
{{- end }}
{{- if $values.chaos.enabled }}
- --debug-kill
{{- end }}
{{- with $values.loadBalancerClass }}
- --lb-class={{ . }}
{{- end }}
{{- with $values.tls.cipherSuites }}
- --tls-cipher-suites={{ . }}
{{- end }}
{{- with $values.tls.curvePreferences }}
- --tls-curve-preferences={{ . }}
{{- end }}
{{- with $values.tls.minVersion }}
- --tls-min-version={{ . }}
{{- end }}
{{- if include "troupe.metricsSecret" . }}
- --metrics-cert-dir=/etc/metrics
{{- end }}
{{- end }}

{{/* All probes use one port. A speaker listens only on the node's loopback address. */}}
{{- define "troupe.probes" -}}
{{- $own := index .root.Values .of -}}
{{- $of := .of -}}
{{- range $probe, $path := dict "startupProbe" "/healthz" "livenessProbe" "/healthz" "readinessProbe" "/readyz" }}
{{- $settings := index $own $probe }}
{{- if $settings.enabled }}
{{ $probe }}:
  httpGet:
    {{- if eq $of "speaker" }}
    host: 127.0.0.1
    {{- end }}
    path: {{ $path }}
    port: {{ $own.livenessProbe.port }}
  {{- toYaml (merge (omit $settings "enabled" "port") (dict "timeoutSeconds" 5)) | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
