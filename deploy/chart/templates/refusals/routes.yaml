{{- /* Upgrades from MetalLB's frr-k8s that would leave a router without a route. Nothing is rendered here. */}}
{{- if and (include "troupe.hasBundledFrrK8s" .) (.Capabilities.APIVersions.Has "frrk8s.metallb.io/v1beta1/FRRConfiguration") }}
{{- /* The FRRConfiguration of a deleted node stays behind, and announces nothing. */}}
{{- $nodes := dict }}
{{- range (lookup "v1" "Node" "" "").items }}{{ $_ := set $nodes (printf "metallb-%s" .metadata.name) .metadata.name }}{{ end }}
{{- $nodesByPrefix := dict }}
{{- range (lookup "frrk8s.metallb.io/v1beta1" "FRRConfiguration" .Release.Namespace "").items }}
{{- $node := get $nodes .metadata.name }}
{{- if $node }}
{{- range dig "spec" "bgp" "routers" list . }}
{{- range .prefixes }}{{ $_ := set $nodesByPrefix . (set (get $nodesByPrefix . | default dict) $node true) }}{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{- if and $nodesByPrefix (not (include "troupe.keepsFrrK8s" .)) }}
{{- $prefix := keys $nodesByPrefix | sortAlpha | first }}
{{- $node := get $nodesByPrefix $prefix | keys | sortAlpha | first }}
{{- fail (printf "frrk8s.enabled=false would stop frr-k8s while it announces %s on %s. Upgrade with --set frrk8s.enabled=true,frrk8s.external=false first, and wait until all speakers are replaced. If that node has no speaker, delete the FRRConfiguration metallb-%s." $prefix $node $node) }}
{{- end }}
{{- if and (include "troupe.leavesBundledFrrK8s" .) (not .Values.frrk8s.external) }}
{{- if and $nodesByPrefix (ne (toString (((.Values.speaker.updateStrategy).rollingUpdate).maxUnavailable | default 1)) "1") }}
{{- fail "several nodes would restart their BGP sessions at once. Add --set speaker.updateStrategy.rollingUpdate.maxUnavailable=1." }}
{{- end }}
{{- range $prefix, $announcers := $nodesByPrefix }}
{{- if eq (len $announcers) 1 }}
{{- fail (printf "only %s announces %s, so the route would be missing while its speaker takes over from frr-k8s. Add --set frrk8s.external=true: frr-k8s then keeps the sessions." (keys $announcers | first) $prefix) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
