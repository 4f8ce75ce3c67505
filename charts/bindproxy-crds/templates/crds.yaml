{{- /*
The manifests are created by `make generate`. They are not in a folder crds/, because Helm never upgrades CRDs there.
*/ -}}
{{- /* Helm removes a key without a value, with its default. */ -}}
{{- $keep := ne (get (.Values.crds | default dict) "keep" | toString) "false" }}
{{- range $path, $_ := .Files.Glob "manifests/*.yaml" }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- $labels := dict
      "helm.sh/chart" (printf "%s-%s" $.Chart.Name $.Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_.")
      "app.kubernetes.io/name" "bindproxy"
      "app.kubernetes.io/instance" $.Release.Name
      "app.kubernetes.io/part-of" "bindproxy"
      "app.kubernetes.io/managed-by" $.Release.Service }}
{{- $annotations := dict }}
{{- if $keep }}
{{- $_ := set $annotations "helm.sh/resource-policy" "keep" }}
{{- end }}
{{- $labels = mergeOverwrite (dict) ($crd.metadata.labels | default dict) ($.Values.commonLabels | default dict) $labels }}
{{- $annotations = mergeOverwrite (dict) ($crd.metadata.annotations | default dict) ($.Values.commonAnnotations | default dict) $annotations }}
{{- $_ := set $crd.metadata "labels" $labels }}
{{- if $annotations }}
{{- $_ := set $crd.metadata "annotations" $annotations }}
{{- end }}
---
{{ toYaml $crd }}
{{- end }}
