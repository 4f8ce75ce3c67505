{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- /*
Renders a value as a CEL literal. The values of a map or list must have the same type, so each is wrapped in dyn().
*/ -}}
{{- define "bindproxy-operator.cel" -}}
{{- if kindIs "map" . -}}
{ {{- $separator := "" }}{{ range $key, $value := . }}{{ $separator }}{{ toJson $key }}: dyn({{ include "bindproxy-operator.cel" $value }}){{ $separator = ", " }}{{ end -}} }
{{- else if kindIs "slice" . -}}
[ {{- $separator := "" }}{{ range . }}{{ $separator }}dyn({{ include "bindproxy-operator.cel" . }}){{ $separator = ", " }}{{ end -}} ]
{{- else -}}
{{ toJson . }}
{{- end }}
{{- end }}

{{- define "bindproxy-operator.sidecar" -}}
{{- $settings := .Values.sidecarInjection -}}
{{- $image := ternary $settings.image .Values.proxyImage (ne $settings.image.repository "") -}}
name: bindproxy
image: {{ include "bindproxy-operator.image" (dict "root" $ "image" $image) | quote }}
imagePullPolicy: {{ default .Values.proxyImage.pullPolicy $settings.image.pullPolicy }}
args: [run, --config, /etc/bindproxy/config/bindproxy.yaml]
# A native sidecar is an init container with restartPolicy Always: it starts before the pod's own containers and stops after
# them, and a Job does not wait for it.
restartPolicy: Always
env:
  - {name: BINDPROXY_TERMINATION_LOG, value: /dev/termination-log}
ports:
  - {name: bindproxy-admin, containerPort: {{ $settings.adminPort }}, protocol: TCP}
# The pod's own containers wait for this probe. It fails if only other cluster members can reach the directory.
startupProbe:
  httpGet: {path: "/readyz?requireDirectory=true", port: {{ $settings.adminPort }}}
  periodSeconds: 1
  failureThreshold: {{ $settings.startupSeconds }}
# No readinessProbe: it would take the whole pod out of its Service, even for requests that need no directory.
livenessProbe:
  httpGet: {path: /livez, port: {{ $settings.adminPort }}}
  periodSeconds: 10
  failureThreshold: 3
{{- with $settings.resources }}
resources:
  {{- toYaml . | nindent 2 }}
{{- end }}
volumeMounts:
  - {name: bindproxy-config, mountPath: /etc/bindproxy/config, readOnly: true}
# No IDs, because OpenShift admits only those of the namespace's range. The user is that of the pod, or else of the image.
securityContext:
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
  privileged: false
  readOnlyRootFilesystem: true
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- /*
The policies stay after `helm uninstall`. Otherwise, the next pods would start without a sidecar, and all logins would fail.
*/ -}}
{{- define "bindproxy-operator.policyMetadata" -}}
{{- include "bindproxy-operator.metadata" (dict "root" .root "name" .name "namespace" "" "annotations" (dict "helm.sh/resource-policy" "keep")) }}
{{- end }}

{{- define "bindproxy-operator.sidecarVariables" -}}
# The sidecar never runs as root, even if its pod does.
- name: runsAsRoot
  expression: >-
    has(object.spec.securityContext) && has(object.spec.securityContext.runAsUser) && object.spec.securityContext.runAsUser == 0
# A sleep of 15 s lets the replacement of an evicted pod copy the cache. It would only delay a Job or a StatefulSet, and
# it would make a pod with a shorter grace period invalid. A pod does not show its Deployment's strategy, so `Recreate`
# needs the annotation.
- name: sleeps
  expression: >-
    has(object.metadata.ownerReferences) && object.metadata.ownerReferences.exists(o, o.kind == "ReplicaSet")
    && object.spec.terminationGracePeriodSeconds >= 25
    && !(has(object.metadata.annotations) && "bindproxy.io/no-pre-stop" in object.metadata.annotations
    && object.metadata.annotations["bindproxy.io/no-pre-stop"] == "true")
{{- end }}

{{- define "bindproxy-operator.mutatingPolicyAPI" -}}
{{- /* The policy is the same in both versions. Kubernetes 1.34 and 1.35 have only the beta, and only if it is turned on. */}}
{{- $api := "admissionregistration.k8s.io/v1" }}
{{- $policies := printf "%s/MutatingAdmissionPolicy" $api }}
{{- if not (.Capabilities.APIVersions.Has $policies) }}
{{- $api = "admissionregistration.k8s.io/v1beta1" }}
{{- if not (.Capabilities.APIVersions.Has (printf "%s/MutatingAdmissionPolicy" $api)) }}
{{- fail (printf "sidecarInjection.enabled needs the API MutatingAdmissionPolicy, which this cluster (%s) does not serve. Kubernetes 1.36 and later have it; 1.34 and 1.35 need an API server with --feature-gates=MutatingAdmissionPolicy=true --runtime-config=%s=true. Or set it to false and use `kubectl bindproxy inject`, see docs/sidecar.md. (Without a cluster add --api-versions %s)" .Capabilities.KubeVersion.Version $api $policies) }}
{{- end }}
{{- end }}
{{- $api }}
{{- end }}

{{- if .Values.sidecarInjection.enabled }}
{{- $api := include "bindproxy-operator.mutatingPolicyAPI" . }}
{{- $name := printf "%s-sidecar" (include "bindproxy-operator.fullname" .) }}
apiVersion: {{ $api }}
kind: MutatingAdmissionPolicy
metadata:
  {{- include "bindproxy-operator.policyMetadata" (dict "root" $ "name" $name) | nindent 2 }}
spec:
  failurePolicy: {{ .Values.sidecarInjection.failurePolicy }}
  # Evaluate the policy again if a later policy or webhook changes the pod.
  reinvocationPolicy: IfNeeded
  matchConstraints:
    objectSelector:
      matchLabels:
        bindproxy.io/inject: "true"
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
  matchConditions:
    # Skip pods that already have the sidecar.
    - name: not-injected
      expression: >-
        !(has(object.spec.initContainers) && object.spec.initContainers.exists(c, c.name == "bindproxy"))
        && !object.spec.containers.exists(c, c.name == "bindproxy")
  variables:
    - name: configMap
      expression: >-
        has(object.metadata.annotations) && "bindproxy.io/config" in object.metadata.annotations
        ? object.metadata.annotations["bindproxy.io/config"]
        : {{ .Values.sidecarInjection.defaultConfigMap | toJson }}
    - name: secret
      expression: >-
        has(object.metadata.annotations) && "bindproxy.io/secret" in object.metadata.annotations
        ? object.metadata.annotations["bindproxy.io/secret"]
        : ""
    {{- include "bindproxy-operator.sidecarVariables" . | nindent 4 }}
  mutations:
    # JSONPatch, because an apply configuration does not allow atomic lists such as capabilities.drop. Missing arrays are
    # created first. The sidecar comes first, so that other init containers can log in through it.
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (has(object.spec.initContainers) ? [] : [JSONPatch{op: "add", path: "/spec/initContainers", value: []}])
          + [JSONPatch{op: "add", path: "/spec/initContainers/0", value:
          {{ include "bindproxy-operator.cel" (include "bindproxy-operator.sidecar" . | fromYaml) }}
          }]
          + (variables.runsAsRoot ? ["runAsUser", "runAsGroup"].map(id,
          JSONPatch{op: "add", path: "/spec/initContainers/0/securityContext/" + id, value: 65532}) : [])
          + (variables.secret != "" && variables.sleeps ? [JSONPatch{op: "add", path: "/spec/initContainers/0/lifecycle",
          value: {"preStop": {"sleep": {"seconds": 15}}}}] : [])
          + (has(object.spec.volumes) ? [] : [JSONPatch{op: "add", path: "/spec/volumes", value: []}])
          + (has(object.spec.volumes) && object.spec.volumes.exists(v, v.name == "bindproxy-config") ? [] :
          [JSONPatch{op: "add", path: "/spec/volumes/-", value: {"name": dyn("bindproxy-config"), "configMap": dyn({"name": variables.configMap})}}])
          + (variables.secret == "" ? [] : [JSONPatch{op: "add", path: "/spec/initContainers/0/volumeMounts/-",
          value: {"name": dyn("bindproxy-secret"), "mountPath": dyn("/etc/bindproxy/secret"), "readOnly": dyn(true)}}])
          + (variables.secret == "" ? [] : [JSONPatch{op: "add", path: "/spec/initContainers/0/env/-",
          value: {"name": dyn("BINDPROXY_LOOPBACK_TOKEN"), "valueFrom": dyn({"secretKeyRef":
          {"name": dyn(variables.secret), "key": dyn("admin.token"), "optional": dyn(true)}})}}])
          + (variables.secret == "" || has(object.spec.volumes) && object.spec.volumes.exists(v, v.name == "bindproxy-secret") ? [] :
          [JSONPatch{op: "add", path: "/spec/volumes/-", value: {"name": dyn("bindproxy-secret"), "secret": dyn({"secretName": variables.secret})}}])
---
apiVersion: {{ $api }}
kind: MutatingAdmissionPolicyBinding
metadata:
  {{- include "bindproxy-operator.policyMetadata" (dict "root" $ "name" $name) | nindent 2 }}
spec:
  policyName: {{ $name }}
  matchResources:
    namespaceSelector:
      matchLabels:
        {{ .Values.sidecarInjection.namespaceLabel }}: enabled
{{- end }}
