{{- /*
Values that cannot work, each with a sentence that says what to do. Nothing is rendered here. Helm renders the templates of
deeper folders first, and of those the last by name. So these sentences come before any error of the other templates,
and those get the sections that are restored here.
*/}}
{{- /* Only our values.yaml has these keys. Without both, the defaults are those of MetalLB's chart. */}}
{{- if and (not (hasKey .Values "dashboards")) .Values.speaker (not (hasKey .Values.speaker "detectionTime")) }}
{{- fail "the defaults of this chart are missing, because --reuse-values takes those of the chart that was installed before. Use --reset-then-reuse-values: it keeps the values that you set." }}
{{- end }}

{{- $known := .Files.Get "files/known-keys.json" | fromJson }}
{{- include "troupe.restoreSections" (dict "values" .Values "known" $known "defaults" (.Files.Get "files/defaults.json" | fromJson)) }}
{{- $_ := include "troupe.unknownKeys" (dict "root" . "values" .Values "known" $known "prefix" "") }}
{{- include "troupe.checkPatterns" (dict "value" .Values "schema" (.Files.Get "files/patterns.json" | fromJson) "path" "") }}

{{- if .Values.configInline }}
{{- fail "configInline: the configuration is read from custom resources. MetalLB's tool configmaptocrs writes them from your old configuration. Then add --set configInline=false." }}
{{- end }}

{{- range $of := list "controller" "speaker" }}
{{- $own := index $.Values $of }}
{{- $repository := $own.image.repository | default "" }}
{{- if and (regexMatch (printf "metallb[/-]%s$" $of) $repository) (ne $repository (printf "quay.io/metallb/%s" $of)) }}
{{- fail (printf "%s.image.repository: %s is a mirror of MetalLB's image. Copy Troupe's image to your registry, and add --set %s.image.repository=REGISTRY/troupe." $of $repository $of) }}
{{- end }}
{{- end }}

{{- if and .Values.initialAddresses (or (not .Values.controller.enabled) (eq (toString .Values.controller.webhookMode) "onlywebhook")) }}
{{- fail "initialAddresses: needs the controller, which creates the pool. Add --set controller.enabled=true,controller.webhookMode=enabled." }}
{{- end }}

{{- if and (not .Values.speaker.memberlist.enabled) .Values.speaker.nodeSelector }}
{{- fail "speaker.nodeSelector: must be empty when speaker.memberlist.enabled is false. Without gossip each speaker assumes that every node runs a speaker." }}
{{- end }}

{{- if and (not .Values.speaker.memberlist.enabled) (.Values.speaker.connectionDraining).enabled }}
{{- fail "speaker.connectionDraining.enabled: needs speaker.memberlist.enabled=true. The speakers learn each other's MACs by gossip." }}
{{- end }}

{{- if and .Values.apiServer.address (not (and .Values.speaker.enabled .Values.speaker.memberlist.enabled)) }}
{{- fail "apiServer.address: needs speaker.enabled=true and speaker.memberlist.enabled=true. The speakers tell each other by gossip whose API server is ready." }}
{{- end }}

{{- /* Reused values would keep it, and let a later upgrade drop the address unasked. */}}
{{- if and .Values.apiServer.address (eq .Values.apiServer.address (.Values.apiServer.giveUp | default "")) }}
{{- fail "apiServer.giveUp: names the address in use. Add --set apiServer.giveUp=null." }}
{{- end }}

{{- if and .Values.prometheus.podMonitor.enabled .Values.prometheus.serviceMonitor.enabled }}
{{- fail "prometheus: podMonitor.enabled and serviceMonitor.enabled cannot both be true. Prometheus would count everything twice." }}
{{- end }}
{{- if and .Values.prometheus.rbacPrometheus (or .Values.prometheus.podMonitor.enabled .Values.prometheus.serviceMonitor.enabled) }}
{{- range $key := list "serviceAccount" "namespace" }}
{{- if not (index $.Values.prometheus $key) }}
{{- fail (printf "prometheus.%s: must be set, so that Prometheus gets the permission to find these Pods. Or set prometheus.rbacPrometheus=false." $key) }}
{{- end }}
{{- end }}
{{- end }}

{{- if and .Values.frrk8s.secretPassthrough (not (and .Values.frrk8s.external .Values.frrk8s.namespace)) }}
{{- fail "frrk8s.secretPassthrough: needs frrk8s.external=true and frrk8s.namespace. Elsewhere the speaker reads the Secrets itself." }}
{{- end }}
{{- if and .Values.speaker.frr.enabled .Values.frrk8s.external }}
{{- fail "speaker.frr.enabled and frrk8s.external cannot both be true. A router accepts one BGP session from a node." }}
{{- end }}
