{{- /* Upgrades that were meant for another way of installing. Nothing is rendered here. */}}
{{- range $of, $kind := dict "controller" "Deployment" "speaker" "DaemonSet" }}
{{- $next := include "troupe.image" (dict "root" $ "of" $of) }}
{{- if and (index $.Values $of).enabled (contains ".invalid/" $next) }}
{{- with lookup "apps/v1" $kind $.Release.Namespace (printf "%s-%s" (include "troupe.fullName" $) $of) }}
{{- $pod := .spec.template.spec }}
{{- range $pod.containers }}
{{- if and (eq .name $of) (not (contains ".invalid/" .image)) (not (include "troupe.isMetallb" $pod)) }}
{{- fail (printf "the %s runs %s, and this upgrade would replace it by %s, which no node can pull. Use the chart that you installed, with --reset-then-reuse-values. Or set controller.image.repository and speaker.image.repository." $of .image $next) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* This chart renders no pool, so one that belongs to the release is a parent chart's. */}}
{{- if and .Chart.IsRoot (.Capabilities.APIVersions.Has "metallb.io/v1beta1/IPAddressPool") }}
{{- range $kind := list "IPAddressPool" "L2Advertisement" "BGPAdvertisement" }}
{{- range (lookup "metallb.io/v1beta1" $kind $.Release.Namespace "").items }}
{{- $isKept := eq "keep" (dig "metadata" "annotations" "helm.sh/resource-policy" "" .) }}
{{- if and (include "troupe.isOfRelease" (dict "root" $ "object" .)) (not $isKept) }}
{{- fail (printf "Helm would delete %s %s, which another chart has installed as the release %s. Upgrade that chart, with Troupe as its dependency. Or first give the object the annotation helm.sh/resource-policy=keep." $kind .metadata.name $.Release.Name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Kubelets and kubeconfigs may point at the address. */}}
{{- $running := lookup "apps/v1" "DaemonSet" .Release.Namespace (printf "%s-speaker" (include "troupe.fullName" .)) }}
{{- range dig "spec" "template" "spec" "containers" list ($running | default dict) }}
{{- $args := .args }}
{{- range $args }}
{{- $address := trimPrefix "--api-server-address=" . }}
{{- $kept := list $.Values.apiServer.address $.Values.apiServer.giveUp }}
{{- if and (ne $address .) (not (has $address $kept)) (not (has . ($.Values.speaker.extraArgs | default list))) }}
{{- fail (printf "apiServer.address: this upgrade would end the API server's address %s, and cut off all who use it. Keep it with --set apiServer.address=%s. If nothing uses it any more, add --set apiServer.giveUp=%s." $address $address $address) }}
{{- end }}
{{- $name := $.Values.apiServer.bgpAdvertisement }}
{{- $isNew := not (has (printf "--api-server-advertisement=%s" $name) $args) }}
{{- if and $name $isNew (ne $address .) (eq $address ($.Values.apiServer.address | default "")) }}
{{- if not (lookup "metallb.io/v1beta1" "BGPAdvertisement" $.Release.Namespace $name) }}
{{- fail (printf "apiServer.bgpAdvertisement: the namespace %s has no BGPAdvertisement %s, so this upgrade would end the API server's address %s. Create it first." $.Release.Namespace $name $address) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
