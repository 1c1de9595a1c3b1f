{{- with .Values.prometheus.prometheusRule }}
{{- if .enabled }}
{{- $values := . }}
{{- $keys := dict "MetalLBStaleConfig" "staleConfig" "MetalLBConfigNotLoaded" "configNotLoaded" "MetalLBAddressPoolExhausted" "addressPoolExhausted" "MetalLBAddressPoolUsage75Percent" "addressPoolUsage" "MetalLBBGPSessionDown" "bgpSessionDown" }}
{{- $isUnwanted := dict "TroupeNoSpeakers" (not $.Values.speaker.enabled) "TroupeControllerLeaders" (not $.Values.controller.enabled) }}
{{- $groups := list }}
{{- range $group := ($.Files.Get "files/alerts.yaml" | fromYaml).groups }}
{{- $rules := list }}
{{- range $rule := $group.rules }}
{{- $key := index $keys $rule.alert }}
{{- $settings := index $values (toString $key) | default dict }}
{{- $variants := list }}
{{- if not $key }}
{{- /* The other thresholds of the file are replaced by those of the values. */}}
{{- if not (or (hasPrefix "MetalLBAddressPoolUsage" $rule.alert) (index $isUnwanted $rule.alert)) }}
{{- $variants = list $rule }}
{{- end }}
{{- else if $settings.enabled }}
{{- if eq $key "addressPoolUsage" }}
{{- range $threshold := $settings.thresholds }}
{{- $text := omit $rule "labels" | toJson | replace "75" (toString $threshold.percent) }}
{{- $variants = append $variants (merge (dict "annotations" (pick ($rule.annotations | default dict) "runbook_url")) ($text | fromJson) (dict "labels" ($threshold.labels | default dict))) }}
{{- end }}
{{- else }}
{{- $variants = list (merge (dict "labels" ($settings.labels | default dict)) $rule) }}
{{- end }}
{{- end }}
{{- /* Names from the values enter an expression after its threshold is set, because they may contain 75 too. */}}
{{- range $variant := $variants }}
{{- $expression := $variant.expr }}
{{- with $values.clusterLabel }}
{{- $expression = regexReplaceAll "\\b(by|on) \\(([^)]+)\\)" $expression (printf "${1} (${2}, %s)" .) }}
{{- $expression = regexReplaceAll "\\b(by|on) \\(\\)" $expression (printf "${1} (%s)" .) }}
{{- end }}
{{- with $settings.excludePools }}
{{- $in := "metallb_allocator_addresses_in_use_total" }}
{{- $expression = replace $in (printf "%s{pool!~%q}" $in .) $expression }}
{{- end }}
{{- $rules = append $rules (merge (dict "expr" $expression) $variant) }}
{{- end }}
{{- end }}
{{- $groups = append $groups (dict "name" $group.name "rules" $rules) }}
{{- end }}
{{- with $values.extraAlerts }}
{{- $groups = append $groups (dict "name" "extra" "rules" .) }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "troupe.fullName" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- toYaml (merge (dict) (.additionalLabels | default dict) (include "troupe.labels" $ | fromYaml)) | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
{{- end }}
