{{- /*
MetalLB's chart installs frr-k8s, and Helm deletes what the new chart of a release does not have. With these definitions it
would delete every object of theirs. So those of this release are rendered again as they are, and kept from then on.
`lookup` finds nothing where no cluster is asked, as with `helm template` and Argo CD: docs say what to do there.
*/}}
{{- range $plural := list "bgpsessionstates" "frrconfigurations" "frrk8sconfigurations" "frrnodestates" }}
{{- $found := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" (printf "%s.frrk8s.metallb.io" $plural) }}
{{- if include "troupe.isOfRelease" (dict "root" $ "object" $found) }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: {{ $found.metadata.name }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  {{- toYaml $found.spec | nindent 2 }}
{{- end }}
{{- end }}
