{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- /*
The manifests are a copy of those in the chart bindproxy-crds, created by `make generate`. With a subchart, a checkout would need
`helm dependency build` before `helm install`. Helm never upgrades CRDs in a folder crds/.

A CRD that belongs to another release is skipped, because Helm would reject this release otherwise.
*/ -}}
{{- if .Values.crds.install }}
{{- range $path, $_ := .Files.Glob "manifests/*.yaml" }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- if not (include "bindproxy-operator.crdOwner" (dict "root" $ "name" $crd.metadata.name)) }}
{{- $labels := mergeOverwrite (dict) ($crd.metadata.labels | default dict) $.Values.commonLabels (include "bindproxy-operator.labels" $ | fromYaml) }}
{{- $annotations := mergeOverwrite (dict) ($crd.metadata.annotations | default dict) $.Values.commonAnnotations }}
{{- if $.Values.crds.keep }}
{{- $_ := set $annotations "helm.sh/resource-policy" "keep" }}
{{- end }}
{{- $_ := set $crd.metadata "labels" $labels }}
{{- if $annotations }}
{{- $_ := set $crd.metadata "annotations" $annotations }}
{{- end }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
{{- end }}
