{{/* Not empty if the speakers run with connection draining. */}}
{{- define "troupe.hasDraining" -}}
{{- if and .Values.speaker.enabled .Values.speaker.memberlist.enabled (ne (toString (.Values.speaker.connectionDraining).enabled) "false") }}true{{ end -}}
{{- end }}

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

{{/* Gives each missing section of `values` its `defaults`. Helm drops a section whose lines are all commented out.
An empty list in place of a text gets the default too. */}}
{{- define "troupe.restoreSections" -}}
{{- range $key, $defaults := .defaults -}}
{{- $known := index $.known $key -}}
{{- if kindIs "map" $known -}}
{{- if kindIs "map" (index $.values $key) -}}
{{- include "troupe.restoreSections" (dict "values" (index $.values $key) "known" $known "defaults" $defaults) -}}
{{- else if not (index $.values $key) }}{{ $_ := set $.values $key $defaults }}
{{- end -}}
{{- else if and (kindIs "string" $defaults) (kindIs "slice" (index $.values $key)) }}{{ $_ := set $.values $key $defaults }}
{{- end -}}
{{- end -}}
{{- end }}

{{/*
Prints the paths of the non-empty `values` that the tree `known` lacks, each after a space, and fails for a misspelled or misplaced
one. `prefix` is the path so far, and `root` the chart's scope.
*/}}
{{- define "troupe.unknownKeys" -}}
{{- range $key, $value := .values -}}
{{- $known := index $.known $key -}}
{{- if and (kindIs "map" $known) (kindIs "map" $value) -}}
{{- include "troupe.unknownKeys" (dict "root" $.root "values" $value "known" $known "prefix" (printf "%s%s." $.prefix $key)) -}}
{{- else if not (or $known (has (toJson $value) (list "null" "\"\"" "[]" "{}")) (hasPrefix "x-" $key)) -}}
{{- $scope := set (omit $ "key") "key" $key -}}
{{- include "troupe.checkSpelling" $scope -}}
{{- /* A parent chart may have templates of its own that read the key. */ -}}
{{- if $.root.Chart.IsRoot }}{{ include "troupe.checkPlace" $scope }}{{ end }} {{ $.prefix }}{{ $key }}
{{- end -}}
{{- end -}}
{{- end }}

{{/*
Fails if `key` is one slip from a key of `known`: a letter too many, too few or wrong, or two that are swapped. Case and
punctuation do not count. MetalLB's chart has the subchart frr-k8s, which is no misspelling of frrk8s.
*/}}
{{- define "troupe.checkSpelling" -}}
{{- $word := regexReplaceAll "[^a-z0-9]" (lower .key) "" -}}
{{- $slips := list (printf "%s." $word) -}}
{{- range $at := until (len $word) -}}
{{- $head := substr 0 $at $word -}}
{{- $tail := trimPrefix $head $word -}}
{{- $slips = append $slips (printf "%s(.%s|.?%s|%s)" $head $tail (substr 1 -1 $tail) (regexReplaceAll "^(.)(.)" $tail "${2}${1}")) -}}
{{- end -}}
{{- $pattern := printf "^(?i)(%s)$" (join "|" $slips) -}}
{{- range $name, $_ := .known -}}
{{- if and (ne $.key "frr-k8s") (regexMatch $pattern $name) -}}
{{- include "troupe.refuseKey" (set $ "advice" (printf "Did you mean %s%s? Correct the key" $.prefix $name)) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/*
Fails if `key` looks like a working setting, because `helm template` prints no notes: a list of pools, as in the charts that wrap
MetalLB's, or a key of a section below. If that section has the value too, the key may only hold a YAML anchor.
*/}}
{{- define "troupe.checkPlace" -}}
{{- if and (not .prefix) (has .key (.root.Files.Get "files/refused-keys.json" | fromJsonArray)) -}}
{{- include "troupe.refuseKey" (set $ "advice" "Set initialAddresses for the first pool, and create other resources with kubectl. Remove the key") -}}
{{- end -}}
{{- $stray := pick .values .key -}}
{{- $meant := list -}}
{{- $isUsed := false -}}
{{- range $name, $section := .known -}}
{{- $values := index $.values $name -}}
{{- if and (kindIs "map" $section) (kindIs "map" $values) (hasKey $section $.key) -}}
{{- $meant = append $meant (printf "%s%s.%s" $.prefix $name $.key) -}}
{{- $isUsed = or $isUsed (eq (toJson $values) (mergeOverwrite (deepCopy $values) (deepCopy $stray) | toJson)) -}}
{{- end -}}
{{- end -}}
{{- if and $meant (not $isUsed) -}}
{{- include "troupe.refuseKey" (set $ "advice" (printf "Did you mean %s? Correct the key" (join " or " $meant))) -}}
{{- end -}}
{{- end }}

{{/* Takes `root`, `prefix`, `key` and `advice`. In a subchart, an option begins with the names of the subcharts. */}}
{{- define "troupe.refuseKey" -}}
{{- $charts := regexFindAll "/charts/[^/]+" .root.Template.BasePath -1 | join "" | replace "/charts/" "." -}}
{{- $path := printf "%s.%s%s" $charts .prefix .key | trimPrefix "." -}}
{{- fail (printf "%s: this chart has no such value. %s, or add --set %s=null." $path .advice $path) -}}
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
