{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- define "bindproxy-operator.labeledPods" -}}
objectSelector:
  matchExpressions:
    - {key: bindproxy.io/sidecar, operator: Exists}
    - {key: bindproxy.io/member, operator: DoesNotExist}
{{- with .Values.watchNamespaces }}
namespaceSelector:
  matchExpressions:
    - {key: kubernetes.io/metadata.name, operator: In, values: {{ toJson . }}}
{{- end }}
resourceRules:
  - apiGroups: [""]
    apiVersions: [v1]
    operations: [CREATE]
    resources: [pods]
{{- end }}

{{- if .Values.sidecarInjection.enabled }}
{{- $api := include "bindproxy-operator.mutatingPolicyAPI" . }}
{{- $name := printf "%s-sidecar-by-label" (include "bindproxy-operator.fullname" .) }}
# Adds the sidecar that the operator publishes in the status of a BindProxy with mode Sidecar. The parameter is not a
# PodTemplate, because the API server can keep using outdated parameters of built-in kinds (kubernetes/kubernetes#130887).
apiVersion: {{ $api }}
kind: MutatingAdmissionPolicy
metadata:
  {{- include "bindproxy-operator.policyMetadata" (dict "root" $ "name" $name) | nindent 2 }}
spec:
  failurePolicy: {{ .Values.sidecarInjection.failurePolicy }}
  reinvocationPolicy: IfNeeded
  paramKind: {apiVersion: bindproxy.io/v1alpha1, kind: BindProxy}
  matchConstraints:
    {{- include "bindproxy-operator.labeledPods" . | nindent 4 }}
  matchConditions:
    - name: named
      expression: >-
        params != null && params.metadata.name == object.metadata.labels["bindproxy.io/sidecar"]
        && has(params.status) && has(params.status.sidecar)
    - name: not-injected
      expression: >-
        !(has(object.spec.initContainers) && object.spec.initContainers.exists(c, c.name == "bindproxy"))
  variables:
    - name: sidecar
      expression: params.status.sidecar
    {{- include "bindproxy-operator.sidecarVariables" . | nindent 4 }}
    - name: pullSecrets
      expression: >-
        (has(variables.sidecar.imagePullSecrets) ? variables.sidecar.imagePullSecrets : []).filter(s,
        !(has(object.spec.imagePullSecrets) && object.spec.imagePullSecrets.exists(own, has(own.name) && own.name == s.name)))
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          (has(object.spec.initContainers) ? [] : [JSONPatch{op: "add", path: "/spec/initContainers", value: []}])
          + [JSONPatch{op: "add", path: "/spec/initContainers/0", value: variables.sidecar.container}]
          + (has(object.spec.volumes) ? [] : [JSONPatch{op: "add", path: "/spec/volumes", value: []}])
          + [JSONPatch{op: "add", path: "/spec/volumes/-", value: variables.sidecar.volume}]
          + (has(object.spec.imagePullSecrets) ? [] : [JSONPatch{op: "add", path: "/spec/imagePullSecrets", value: []}])
          + variables.pullSecrets.map(s, JSONPatch{op: "add", path: "/spec/imagePullSecrets/-", value: s})
          + (variables.runsAsRoot ? ["runAsUser", "runAsGroup"].map(id,
          JSONPatch{op: "add", path: "/spec/initContainers/0/securityContext/" + id, value: 65532}) : [])
          + (variables.sleeps ? [JSONPatch{op: "add", path: "/spec/initContainers/0/lifecycle",
          value: {"preStop": {"sleep": {"seconds": 15}}}}] : [])
---
apiVersion: {{ $api }}
kind: MutatingAdmissionPolicyBinding
metadata:
  {{- include "bindproxy-operator.policyMetadata" (dict "root" $ "name" $name) | nindent 2 }}
spec:
  policyName: {{ $name }}
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
---
# Rejects a misspelled label. `parameterNotFoundAction: Deny` would admit it in a namespace with any other BindProxy.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  {{- include "bindproxy-operator.policyMetadata" (dict "root" $ "name" $name) | nindent 2 }}
spec:
  failurePolicy: {{ .Values.sidecarInjection.failurePolicy }}
  matchConstraints:
    {{- include "bindproxy-operator.labeledPods" . | nindent 4 }}
  validations:
    - expression: has(object.spec.initContainers) && object.spec.initContainers.exists(c, c.name == "bindproxy")
      messageExpression: >-
        "this namespace has no accepted BindProxy " + object.metadata.labels["bindproxy.io/sidecar"]
        + " with mode Sidecar; create it, or correct the label bindproxy.io/sidecar"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  {{- include "bindproxy-operator.policyMetadata" (dict "root" $ "name" $name) | nindent 2 }}
spec:
  policyName: {{ $name }}
  validationActions: [{{ ternary "Warn" "Deny" (eq .Values.sidecarInjection.failurePolicy "Ignore") }}]
{{- $name = printf "%s-sidecar-host-network" (include "bindproxy-operator.fullname" .) }}
---
# A policy of its own, because it also rejects pods with `failurePolicy: Ignore`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  {{- include "bindproxy-operator.policyMetadata" (dict "root" $ "name" $name) | nindent 2 }}
spec:
  failurePolicy: {{ .Values.sidecarInjection.failurePolicy }}
  matchConstraints:
    {{- include "bindproxy-operator.labeledPods" . | nindent 4 }}
  validations:
    - expression: >-
        !(has(object.spec.hostNetwork) && object.spec.hostNetwork
        && has(object.spec.initContainers) && object.spec.initContainers.exists(c, c.name == "bindproxy"))
      message: a pod with hostNetwork would expose the sidecar's admin API to the node; remove hostNetwork or the label bindproxy.io/sidecar
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  {{- include "bindproxy-operator.policyMetadata" (dict "root" $ "name" $name) | nindent 2 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
