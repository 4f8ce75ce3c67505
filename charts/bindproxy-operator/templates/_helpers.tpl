{{- /*
Gives a key without a value its default. Every template begins with this.

Helm takes `podAnnotations:` with its lines commented out for null, and removes the key with its default. A template cannot
read values.yaml, so `make generate` copies it to files/defaults.yaml.
*/ -}}
{{- define "bindproxy-operator.restoreDefaults" -}}
{{- include "bindproxy-operator.fill" (list .Values (.Files.Get "files/defaults.yaml" | fromYaml)) }}
{{- end }}

{{- /* The keys that are left out go to Kubernetes as they are. There, null is the only way to get rid of a default. */ -}}
{{- define "bindproxy-operator.fill" -}}
{{- $values := first . }}
{{- range $key, $default := omit (last .) "podSecurityContext" "securityContext" "resources" "nodeSelector" "updateStrategy" "hostUsers" }}
{{- if and (kindIs "map" $default) (kindIs "map" (index $values $key)) }}
{{- include "bindproxy-operator.fill" (list (index $values $key) $default) }}
{{- else if kindIs "invalid" (index $values $key) }}
{{- $_ := set $values $key $default }}
{{- end }}
{{- end }}
{{- end }}

{{- define "bindproxy-operator.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- define "bindproxy-operator.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 50 | trimSuffix "-" }}
{{- else }}
{{- /* The alias of a dependency may have capitals and underscores. */ -}}
{{- $name := include "bindproxy-operator.name" . | lower | replace "_" "-" }}
{{- /* Avoids names like bindproxy-bindproxy-operator. */ -}}
{{- if eq .Release.Name "bindproxy" }}
{{- $name | trunc 50 | trimSuffix "-" }}
{{- else if contains $name .Release.Name }}
{{- .Release.Name | trunc 50 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name $name | trunc 50 | trimSuffix "-" }}
{{- end }}
{{- end }}
{{- end }}

{{- define "bindproxy-operator.namespace" -}}
{{- default .Release.Namespace .Values.namespaceOverride }}
{{- end }}

{{- define "bindproxy-operator.serviceAccountName" -}}
{{- if .Values.serviceAccount.create }}
{{- default (include "bindproxy-operator.fullname" .) .Values.serviceAccount.name }}
{{- else }}
{{- required "serviceAccount.name must name an existing ServiceAccount when serviceAccount.create is false" .Values.serviceAccount.name }}
{{- end }}
{{- end }}

{{- /* Selects the operator's pods. Never change these labels, because the selector of a Deployment is immutable. */ -}}
{{- define "bindproxy-operator.selectorLabels" -}}
app.kubernetes.io/name: {{ include "bindproxy-operator.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* Flux appends "+" and a digest to the version, and a label may not contain "+". */ -}}
{{- define "bindproxy-operator.chart" -}}
{{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." }}
{{- end }}

{{- /* The NetworkPolicy of a BindProxy admits the operator by component and part-of. */ -}}
{{- define "bindproxy-operator.labels" -}}
{{ include "bindproxy-operator.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/component: operator
app.kubernetes.io/part-of: bindproxy
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ include "bindproxy-operator.chart" . }}
{{- end }}

{{- /*
The metadata of an object: dict "root" $ "name" N, optionally "namespace" ("" for cluster-wide objects), "labels" and
"annotations". The chart's own labels win over commonLabels, so that no value can break a selector.
*/ -}}
{{- define "bindproxy-operator.metadata" -}}
{{- $own := include "bindproxy-operator.labels" .root | fromYaml -}}
name: {{ .name }}
{{- if not (hasKey . "namespace") }}
namespace: {{ include "bindproxy-operator.namespace" .root }}
{{- else if .namespace }}
namespace: {{ .namespace }}
{{- end }}
labels:
  {{- mergeOverwrite (dict) .root.Values.commonLabels $own (.labels | default dict) | toYaml | nindent 2 }}
{{- with mergeOverwrite (dict) .root.Values.commonAnnotations (.annotations | default dict) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* An image reference: dict "root" $ "image" a map with repository, tag and digest. */ -}}
{{- define "bindproxy-operator.image" -}}
{{- if .image.digest -}}
{{ .image.repository }}@{{ .image.digest }}
{{- else -}}
{{ .image.repository }}:{{ default .root.Chart.AppVersion .image.tag }}
{{- end }}
{{- end }}

{{- /* "true" if an object of an optional CRD is rendered: dict "root" $ "value" the value's path "settings" {enabled, renderMode} "api" group/version/kind. */ -}}
{{- define "bindproxy-operator.optional" -}}
{{- if .settings.enabled }}
{{- if or (eq .settings.renderMode "alwaysRender") (.root.Capabilities.APIVersions.Has .api) -}}
true
{{- else if eq .settings.renderMode "failIfMissing" }}
{{- fail (printf "%s.enabled is true, but the cluster does not have %s; install its CRD, or set %s.renderMode to skipIfMissing" .value .api .value) }}
{{- end }}
{{- end }}
{{- end }}

{{- /*
The other release that a CRD belongs to, as NAMESPACE/NAME: dict "root" $ "name" N. Empty if there is none, and with `helm template`,
which cannot look up objects.
*/ -}}
{{- define "bindproxy-operator.crdOwner" -}}
{{- $found := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" .name | default dict -}}
{{- $annotations := dig "metadata" "annotations" dict $found -}}
{{- $owner := printf "%v/%v" (get $annotations "meta.helm.sh/release-namespace") (get $annotations "meta.helm.sh/release-name") -}}
{{- if not (has $owner (list "/" (printf "%s/%s" .root.Release.Namespace .root.Release.Name))) -}}
{{ $owner }}
{{- end }}
{{- end }}

{{- /*
Permissions that the operator does not have, as a list of the values' names. Only `false` counts: with --reuse-values, values that
the older chart did not have are missing.
*/ -}}
{{- define "bindproxy-operator.withheldRights" -}}
{{- $withheld := list -}}
{{- range list "networkPolicies" "certManager" "monitoring" "externalServices" -}}
{{- if eq (get $.Values.rbac . | toString) "false" -}}
{{- $withheld = append $withheld . -}}
{{- end -}}
{{- end -}}
{{ join "," $withheld }}
{{- end }}

{{- define "bindproxy-operator.metricsService" -}}
{{ include "bindproxy-operator.fullname" . }}
{{- end }}
