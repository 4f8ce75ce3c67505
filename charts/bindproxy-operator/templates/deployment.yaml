{{- include "bindproxy-operator.restoreDefaults" . -}}
{{- $election := .Values.operator.leaderElection }}
{{- if and (not $election.enabled) (gt (int .Values.operator.replicas) 1) }}
{{- fail "operator.replicas above 1 needs operator.leaderElection.enabled, or several operators would change the same objects" }}
{{- end }}
{{- if not (lt (int $election.renewSeconds) (int $election.leaseSeconds)) }}
{{- fail "operator.leaderElection: renewSeconds must be below leaseSeconds" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "bindproxy-operator.metadata" (dict "root" $ "name" (include "bindproxy-operator.fullname" .)) | nindent 2 }}
spec:
  replicas: {{ .Values.operator.replicas }}
  revisionHistoryLimit: {{ .Values.revisionHistoryLimit }}
  {{- with .Values.updateStrategy }}
  strategy:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "bindproxy-operator.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- mergeOverwrite (dict) .Values.commonLabels .Values.podLabels (include "bindproxy-operator.labels" . | fromYaml) | toYaml | nindent 8 }}
      {{- with mergeOverwrite (dict) .Values.commonAnnotations .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "bindproxy-operator.serviceAccountName" . }}
      automountServiceAccountToken: {{ .Values.serviceAccount.automount }}
      enableServiceLinks: false
      # On SIGTERM the operator finishes running reconciles and releases the Lease.
      terminationGracePeriodSeconds: 30
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.podSecurityContext }}
      securityContext:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if not (kindIs "invalid" .Values.hostUsers) }}
      hostUsers: {{ .Values.hostUsers }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- $selector := dict "labelSelector" (dict "matchLabels" (include "bindproxy-operator.selectorLabels" . | fromYaml)) }}
        {{- range .Values.topologySpreadConstraints }}
        - {{- mergeOverwrite (dict) $selector . | toYaml | nindent 10 }}
        {{- end }}
      {{- end }}
      containers:
        - name: operator
          image: {{ include "bindproxy-operator.image" (dict "root" $ "image" .Values.image) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - run
            {{- with .Values.watchNamespaces }}
            - --watch-namespaces={{ join "," . }}
            {{- end }}
            - --proxy-image={{ include "bindproxy-operator.image" (dict "root" $ "image" .Values.proxyImage) }}
            - --proxy-image-pull-policy={{ .Values.proxyImage.pullPolicy }}
            - --cluster-domain={{ .Values.clusterDomain }}
            - --runbook-base-url={{ trimSuffix "/" .Values.prometheusRule.runbookBaseURL }}
            {{- with include "bindproxy-operator.withheldRights" . }}
            - --withheld-rights={{ . }}
            {{- end }}
            - --leader-election={{ $election.enabled }}
            - --lease-name={{ include "bindproxy-operator.fullname" . }}
            - --lease-seconds={{ $election.leaseSeconds }}
            - --lease-renew-seconds={{ $election.renewSeconds }}
            - --max-concurrent-reconciles={{ .Values.operator.maxConcurrentReconciles }}
            - --resync-seconds={{ .Values.operator.resyncSeconds }}
            - --address={{ if contains ":" .Values.metrics.bindAddress }}[{{ .Values.metrics.bindAddress }}]{{ else }}{{ .Values.metrics.bindAddress }}{{ end }}:{{ .Values.metrics.port }}
            - --log-level={{ .Values.operator.logLevel }}
            - --log-format={{ .Values.operator.logFormat }}
            {{- range .Values.operator.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            - name: BINDPROXY_OPERATOR_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: BINDPROXY_OPERATOR_POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- with .Values.operator.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: metrics
              containerPort: {{ .Values.metrics.port }}
              protocol: TCP
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 1
            failureThreshold: 60
          # The probes depend neither on leadership nor on the API server: a standby pod is ready to take over, and a restart
          # would not repair the API server.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            # The default of one second is too short on a busy node, and a restart would make it busier.
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.securityContext }}
          securityContext:
            {{- toYaml . | nindent 12 }}
          {{- end }}
