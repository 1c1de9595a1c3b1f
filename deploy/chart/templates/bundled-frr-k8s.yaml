{{- /*
Helm deletes what the new chart of a release lacks, so it would stop MetalLB's frr-k8s on all nodes at once. Its objects are
rendered again as they are, until frrk8s.enabled=false. With helm.sh/resource-policy=keep they would leave the release, and
Helm could neither remove nor restore them.
*/}}
{{- if include "troupe.keepsFrrK8s" . }}
{{- $kinds := dict
  "v1" (list "ServiceAccount" "Secret" "ConfigMap" "Service")
  "apps/v1" (list "DaemonSet" "Deployment")
  "rbac.authorization.k8s.io/v1" (list "Role" "RoleBinding" "ClusterRole" "ClusterRoleBinding")
  "admissionregistration.k8s.io/v1" (list "ValidatingWebhookConfiguration")
}}
{{- if .Capabilities.APIVersions.Has "monitoring.coreos.com/v1/ServiceMonitor" }}
{{- $_ := set $kinds "monitoring.coreos.com/v1" (list "ServiceMonitor") }}
{{- end }}
{{- range $apiVersion, $names := $kinds }}
{{- range $kind := $names }}
{{- range (lookup $apiVersion $kind $.Release.Namespace "").items }}
{{- /* Some objects have no labels, and only their name tells. */}}
{{- $origin := dig "metadata" "labels" "helm.sh/chart" .metadata.name . }}
{{- if and (contains "frr-k8s-" $origin) (include "troupe.isOfRelease" (dict "root" $ "object" .)) }}

{{- /* Leave out what the cluster has filled in. A rollback would remove it, and a key must not get into the release. */}}
{{- $object := omit . "status" "secrets" }}
{{- if eq $kind "Secret" }}{{ $_ := unset $object "data" }}{{ end }}
{{- if and (eq $kind "Service") (ne .spec.clusterIP "None") }}{{ $_ := set $object "spec" (pick .spec "ports" "selector") }}{{ end }}
{{- range .webhooks }}{{ $_ := unset .clientConfig "caBundle" }}{{ end }}
{{- $_ := unset (dig "spec" "template" "metadata" "annotations" dict .) "kubectl.kubernetes.io/restartedAt" }}
{{- $annotations := omit .metadata.annotations "deployment.kubernetes.io/revision" "deprecated.daemonset.template.generation" "kubectl.kubernetes.io/last-applied-configuration" }}

{{- $metadata := set (pick .metadata "name" "namespace" "labels") "annotations" (set $annotations "troupe.dev/kept-from" "metallb") }}
---
{{ toYaml (set $object "metadata" $metadata) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
