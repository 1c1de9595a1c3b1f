{{- /*
While this ConfigMap exists, the speakers share the ports of BFD with the bfdd of MetalLB's frr-k8s. They watch it, so it comes and
goes without a restart. Where no cluster is asked, only frrk8s.enabled says that this frr-k8s runs. Helm would refuse to adopt
a ConfigMap that the user has created.
*/}}
{{- $present := lookup "v1" "ConfigMap" .Release.Namespace "troupe-share-bfd-ports" }}
{{- $isOurs := or (not $present) (include "troupe.isOfRelease" (dict "root" . "object" $present)) }}
{{- if and .Values.speaker.enabled $isOurs (or (include "troupe.keepsFrrK8s" .) (and .Values.frrk8s.enabled (not (lookup "v1" "Namespace" "" "default")))) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: troupe-share-bfd-ports
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "troupe.labels" . | nindent 4 }}
{{- end }}
