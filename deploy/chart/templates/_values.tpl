{{/* The custom resources of the values, as a JSON list. Empty if there are none. Referenced kinds come first. */}}
{{- define "troupe.resources" -}}
{{- $items := list -}}
{{- with .Values.addresses -}}
{{- if kindIs "string" . -}}
{{- $items = append $items (dict "kind" "AddressSource" "name" "from-values" "spec" (dict "dhcp" dict)) -}}
{{- else -}}
{{- $items = append $items (dict "kind" "IPAddressPool" "name" "from-values" "spec" (dict "addresses" .)) -}}
{{- end -}}
{{- $items = append $items (dict "kind" "L2Advertisement" "name" "from-values" "spec" (dict "ipAddressPools" (list "from-values"))) -}}
{{- end -}}
{{- $kinds := dict "bfdProfiles" "BFDProfile" "communities" "Community" "ipAddressPools" "IPAddressPool" "bgpPeers" "BGPPeer" "l2Advertisements" "L2Advertisement" "bgpAdvertisements" "BGPAdvertisement" -}}
{{- range $key := list "bfdProfiles" "communities" "ipAddressPools" "bgpPeers" "l2Advertisements" "bgpAdvertisements" -}}
{{- range $item := index $.Values $key -}}
{{- range $items -}}
{{- if and (eq .kind (get $kinds $key)) (eq .name $item.name) }}{{ fail (printf "%s: the name %s is used twice." $key .name) }}{{ end -}}
{{- end -}}
{{- $items = append $items (set (deepCopy $item) "kind" (get $kinds $key)) -}}
{{- end -}}
{{- end -}}
{{- if $items }}{{ toJson $items }}{{ end -}}
{{- end }}

{{/* The resources of the values as KIND/NAME, with commas between them. */}}
{{- define "troupe.listed" -}}
{{- range $at, $item := include "troupe.resources" . | default "[]" | fromJsonArray }}{{ if $at }},{{ end }}{{ .kind }}/{{ .name }}{{ end -}}
{{- end }}

{{/* Not empty if the controller has made this object from the values of any release. */}}
{{- define "troupe.isGenerated" -}}
{{- if dig "metadata" "annotations" "chart.troupe.dev/generated-as" "" . | hasSuffix (printf "/%s" .metadata.name) }}true{{ end -}}
{{- end }}

{{/*
The notes about each resource that the controller keeps, or whose update it may refuse. Helm prints its notes before the controller
has decided. The commands are those of decisions/values-advice.ts.
*/}}
{{- define "troupe.resourceNotes" -}}
{{- $items := dict }}
{{- $ranges := list }}
{{- range include "troupe.resources" . | default "[]" | fromJsonArray }}
{{- $_ := set $items (printf "%s/%s" .kind .name) . }}
{{- $ranges = concat $ranges ((.spec | default dict).addresses | default list) }}
{{- end }}
{{- $kept := list }}
{{- $isRenamed := false }}
{{- /* A kind comes before those to which it refers, so that the deletions can run in this order. */}}
{{- range $type := list "metallb.io/v1beta1/L2Advertisement" "metallb.io/v1beta1/BGPAdvertisement" "metallb.io/v1beta2/BGPPeer" "troupe.dev/v1beta1/AddressSource" "metallb.io/v1beta1/IPAddressPool" "metallb.io/v1beta1/BFDProfile" "metallb.io/v1beta1/Community" }}
{{- if $.Capabilities.APIVersions.Has $type }}
{{- $kind := base $type }}
{{- range $object := (lookup (dir $type) $kind $.Release.Namespace "").items }}
{{- $name := $object.metadata.name }}
{{- $target := printf "%s.%s/%s" (lower $kind) (dir (dir $type)) $name }}
{{- $item := get $items (printf "%s/%s" $kind $name) }}
{{- if not (include "troupe.isGenerated" $object) }}
{{- else if not $item }}
{{- $kept = append $kept $target }}
{{- range dig "spec" "addresses" list $object }}{{ $isRenamed = or $isRenamed (has . $ranges) }}{{ end }}

WARNING: the values no longer list {{ $kind }} {{ $name }}. It stays.
{{- else if ne (toRawJson $item | sha256sum) (get $object.metadata.annotations "chart.troupe.dev/item-hash") }}
{{- /* The labels that a user has added stay. */}}
{{- $labels := $object.metadata.labels | default dict | deepCopy }}
{{- range get $object.metadata.annotations "chart.troupe.dev/item-labels" | splitList "," }}{{ $_ := unset $labels . }}{{ end }}
{{- range $key, $value := $item.labels }}{{ $_ := set $labels $key $value }}{{ end }}
{{- with include "troupe.riskyPatch" (dict "kind" $kind "old" ($object.spec | default dict) "new" ($item.spec | default dict) "oldLabels" ($object.metadata.labels | default dict) "newLabels" $labels) }}

WARNING: the values change {{ $kind }} {{ $name }}.
The controller refuses the change if a Service would lose its IP address or its
announcement. If you accept that loss, make the change yourself:
kubectl -n {{ $.Release.Namespace }} patch {{ $target }} --type=json -p '{{ replace "'" "'\\''" . }}'
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if $isRenamed }}

The values cannot rename a pool. List its addresses under the old name again.
{{- else if $kept }}

If you dropped a resource by mistake, put it back into the values. Without
--reset-then-reuse-values, an upgrade forgets all earlier values.
Delete a resource only if no Service needs it any more, and only after
"troupe status" shows that the controller has accepted the new values:
{{- range $kept }}
kubectl -n {{ $.Release.Namespace }} delete {{ . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The JSON patch from the spec `old` to `new`. Empty if the change cannot harm a Service. A BGPPeer can hold a password. */}}
{{- define "troupe.riskyPatch" -}}
{{- $fields := dict "IPAddressPool" (list "serviceAllocation" "avoidBuggyIPs") "BGPPeer" (list "nodeSelectors") -}}
{{- $isRelabeled := and (eq .kind "IPAddressPool") (ne (toJson .oldLabels) (toJson .newLabels)) -}}
{{- $isRisky := $isRelabeled -}}
{{- range get $fields .kind | default (list "ipAddressPools" "ipAddressPoolSelectors" "nodeSelectors" "serviceSelectors" "peers") -}}
{{- /* An empty field selects everything, but the two fields for pools do so only together. */ -}}
{{- $isLimit := or (get $.new .) (and (hasPrefix "ipAddressPool" .) (or $.new.ipAddressPools $.new.ipAddressPoolSelectors)) -}}
{{- if and $isLimit (ne (get $.new . | toJson) (get $.old . | toJson)) }}{{ $isRisky = true }}{{ end -}}
{{- end -}}
{{- range .old.addresses }}{{ if not (has . $.new.addresses) }}{{ $isRisky = true }}{{ end }}{{ end -}}
{{- if and (eq .kind "BGPPeer") (not (contains (include "troupe.peerFamilies" .old) (include "troupe.peerFamilies" .new))) }}{{ $isRisky = true }}{{ end -}}
{{- if not $isRisky -}}
{{- else if eq .kind "BGPPeer" -}}
{{- $patch := list -}}
{{- range $field, $empty := dict "dualStackAddressFamily" false "interface" "" "nodeSelectors" list "peerAddress" "" -}}
{{- $value := get $.new $field | default $empty -}}
{{- if ne (toJson $value) (get $.old $field | default $empty | toJson) -}}
{{- $patch = append $patch (dict "op" "add" "path" (print "/spec/" $field) "value" $value) -}}
{{- end -}}
{{- end -}}
{{ toJson $patch }}
{{- else if $isRelabeled -}}
{{ list (dict "op" "add" "path" "/spec" "value" .new) (dict "op" "add" "path" "/metadata/labels" "value" .newLabels) | toJson }}
{{- else -}}
{{ dict "op" "add" "path" "/spec" "value" .new | list | toJson }}
{{- end -}}
{{- end }}

{{/* The IP families that the session of a BGPPeer's spec carries, as `carriesFamily` in config/peers.ts decides. */}}
{{- define "troupe.peerFamilies" -}}
{{- if or .dualStackAddressFamily (not .peerAddress) }}ipv4,ipv6{{ else if contains ":" .peerAddress }}ipv6{{ else }}ipv4{{ end -}}
{{- end }}

{{/* Not empty if the daemons serve AddressSources. That of earlier values counts too, or nobody would renew its leases. */}}
{{- define "troupe.hasAddressSources" -}}
{{- if or (.Values.addressSources | default dict).enabled (eq (toString .Values.addresses) "dhcp") -}}
true
{{- else if .Capabilities.APIVersions.Has "troupe.dev/v1beta1/AddressSource" -}}
{{- with lookup "troupe.dev/v1beta1" "AddressSource" .Release.Namespace "from-values" -}}
{{- include "troupe.isGenerated" . -}}
{{- end -}}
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
