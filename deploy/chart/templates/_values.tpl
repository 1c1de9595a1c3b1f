{{/* Not empty if the daemons serve AddressSources. That of earlier values counts too, or nobody would renew its leases. */}}
{{- define "troupe.hasAddressSources" -}}
{{- if or (.Values.addressSources | default dict).enabled (eq (toString .Values.initialAddresses) "dhcp") -}}
true
{{- else if .Capabilities.APIVersions.Has "troupe.dev/v1beta1/AddressSource" -}}
{{- if lookup "troupe.dev/v1beta1" "AddressSource" .Release.Namespace "initial" }}true{{ end -}}
{{- end -}}
{{- end }}

{{/* Name of the TLS Secret for the metrics port. Before 0.16, MetalLB had this key under `prometheus`. Takes `root` and `of`. */}}
{{- define "troupe.metricsSecret" -}}
{{- $key := printf "%sMetricsTLSSecret" .of -}}
{{ index .root.Values.tls $key | default (index .root.Values.prometheus $key) | default "" }}
{{- end }}

{{/* Prints the tag of an `image` value if it belongs to MetalLB's image. */}}
{{- define "troupe.metallbTag" -}}
{{- $tag := .tag | default "" | toString -}}
{{- if or (regexMatch "^v0\\.1[0-9]\\." $tag) (hasPrefix "quay.io/metallb/" (toString .repository)) }}{{ $tag }}{{ end -}}
{{- end }}

{{/* Prints the paths of the non-empty `values` that the tree `known` lacks, each after a space. `prefix` is the path so far. */}}
{{- define "troupe.unknownKeys" -}}
{{- range $key, $value := .values -}}
{{- $known := index $.known $key -}}
{{- if and (kindIs "map" $known) (kindIs "map" $value) -}}
{{- include "troupe.unknownKeys" (dict "values" $value "known" $known "prefix" (printf "%s%s." $.prefix $key)) -}}
{{- else if and (not $known) (or $value (kindIs "bool" $value)) (not (hasPrefix "x-" $key)) }} {{ $.prefix }}{{ $key }}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Fails for a text in `value` that does not match its pattern in `schema`. `path` is the path so far. */}}
{{- define "troupe.checkPatterns" -}}
{{- if kindIs "string" .value -}}
{{- if and .schema.pattern (not (regexMatch .schema.pattern .value)) -}}
{{- fail (printf "%s: %q must be %s." (trimPrefix "." .path) .value .schema.expected) -}}
{{- end -}}
{{- else if and (kindIs "slice" .value) .schema.items -}}
{{- range $at, $item := .value -}}
{{- include "troupe.checkPatterns" (dict "value" $item "schema" $.schema.items "path" (printf "%s[%d]" $.path $at)) -}}
{{- end -}}
{{- else if kindIs "map" .value -}}
{{- range $key, $schema := .schema.properties -}}
{{- include "troupe.checkPatterns" (dict "value" (index $.value $key) "schema" $schema "path" (printf "%s.%s" $.path $key)) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Converts a quantity of memory, such as 0.5Gi, 100M or 134217728, to MiB. */}}
{{- define "troupe.toMebibytes" -}}
{{- $unit := regexFind "[kKMGTPE]i?$" . -}}
{{- $bytes := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 -}}
{{ divf (mulf (trimSuffix $unit . | float64) (get $bytes $unit | default 1e12)) 1048576 }}
{{- end }}
