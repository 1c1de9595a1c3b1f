{{/* What the chart finds of an installed MetalLB. `lookup` finds nothing where no cluster is asked, as with Argo CD. */}}

{{/* Not empty if a Pod's spec is MetalLB's. Only Troupe has the flag --history-dir. */}}
{{- define "troupe.isMetallb" -}}
{{- if not (contains "--history-dir" (toJson .containers)) }}true{{ end -}}
{{- end }}

{{/* Not empty if a Pod's spec is MetalLB's, with frr-k8s as its BGP backend. */}}
{{- define "troupe.isMetallbWithFrrK8s" -}}
{{- if contains "\"value\":\"frr-k8s\"" (toJson .containers) }}{{ include "troupe.isMetallb" . }}{{ end -}}
{{- end }}

{{/* Not empty if `object` belongs to the release of `root`. */}}
{{- define "troupe.isOfRelease" -}}
{{- $name := dig "metadata" "annotations" "meta.helm.sh/release-name" "" .object -}}
{{- $namespace := dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" .object -}}
{{- if and (eq $name .root.Release.Name) (eq $namespace .root.Release.Namespace) }}true{{ end -}}
{{- end }}

{{/*
The number of controllers. A Deployment scales its old Pods before it replaces them, and MetalLB's controller has no leader
election. So there is no standby until that controller is gone.
*/}}
{{- define "troupe.controllerReplicas" -}}
{{- $replicas := .Values.controller.replicas -}}
{{- $prefix := printf "%s-controller-" (include "troupe.fullName" .) -}}
{{- range (lookup "apps/v1" "ReplicaSet" .Release.Namespace "").items -}}
{{- if and (hasPrefix $prefix .metadata.name) .spec.replicas (include "troupe.isMetallb" .spec.template.spec) -}}
{{- $replicas = min 1 $replicas -}}
{{- end -}}
{{- end -}}
{{ $replicas }}
{{- end }}

{{/* Not empty if this upgrade replaces MetalLB's speakers, and they use the frr-k8s that came with their chart. */}}
{{- define "troupe.leavesBundledFrrK8s" -}}
{{- with lookup "apps/v1" "DaemonSet" .Release.Namespace (printf "%s-speaker" (include "troupe.fullName" .)) -}}
{{- if not (contains "--frrk8s-namespace" (toJson .spec)) }}{{ include "troupe.isMetallbWithFrrK8s" .spec.template.spec }}{{ end -}}
{{- end -}}
{{- end }}

{{/* Not empty if the release has the frr-k8s of MetalLB's chart. One that a parent chart installs does not count. */}}
{{- define "troupe.hasBundledFrrK8s" -}}
{{- include "troupe.leavesBundledFrrK8s" . -}}
{{- range (lookup "apps/v1" "DaemonSet" .Release.Namespace "").items -}}
{{- if dig "metadata" "annotations" "troupe.dev/kept-from" "" . }}{{ include "troupe.isOfRelease" (dict "root" $ "object" .) }}{{ end -}}
{{- end -}}
{{- end }}

{{/* Not empty if that frr-k8s stays. */}}
{{- define "troupe.keepsFrrK8s" -}}
{{- if ne (toString .Values.frrk8s.enabled) "false" }}{{ include "troupe.hasBundledFrrK8s" . }}{{ end -}}
{{- end }}

{{/*
Not empty if speakers of MetalLB that hand BGP to frr-k8s may still run. They need its FRRConfigurations in all namespaces.
Where no cluster is asked, only frrk8s.enabled says so, because an installed frr-k8s may be somebody else's.
*/}}
{{- define "troupe.replacesFrrK8s" -}}
{{- if not .Values.speaker.enabled -}}
{{- else if lookup "v1" "Namespace" "" "default" -}}
{{- include "troupe.keepsFrrK8s" . -}}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}{{ include "troupe.isMetallbWithFrrK8s" .spec }}{{ end -}}
{{- else if .Values.frrk8s.enabled -}}
true
{{- end -}}
{{- end }}

{{/* Not empty if MetalLB's speakers may have left FRRConfigurations in the release's namespace, which their successors delete. */}}
{{- define "troupe.mayFindFrrK8s" -}}
{{- include "troupe.replacesFrrK8s" . -}}
{{- if and .Values.speaker.enabled (not (lookup "v1" "Namespace" "" "default")) (.Capabilities.APIVersions.Has "frrk8s.metallb.io/v1beta1") }}true{{ end -}}
{{- end }}

{{/* Not empty if the speakers look for sessions of frr-k8s. They keep doing so, or its removal would restart them all. */}}
{{- define "troupe.takesOverSessions" -}}
{{- include "troupe.mayFindFrrK8s" . -}}
{{- $speakers := lookup "apps/v1" "DaemonSet" .Release.Namespace (printf "%s-speaker" (include "troupe.fullName" .)) -}}
{{- if contains "\"FRRK8S_NAMESPACE\",\"valueFrom\"" (toJson $speakers.spec) }}true{{ end -}}
{{- end }}
