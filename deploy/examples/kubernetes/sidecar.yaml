# The proxy as a native sidecar of an application (Kubernetes 1.33 or later), without the operator. The application
# connects to ldap://127.0.0.1:3389. This sidecar does not share state with other pods. For a Deployment, use
# ../sidecars/wiki.yaml. See docs/sidecar.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: bindproxy-sidecar
data:
  bindproxy.yaml: |
    listeners:
    - {name: ldap, address: "127.0.0.1:3389"}
    upstreams:
    - {name: dc1, host: dc1.corp.example, tls: {mode: LDAPS}}
    cache: {maxEntries: 10000}
    admin: {address: "[::]:9390"}
---
apiVersion: v1
kind: Pod
metadata:
  name: wiki
spec:
  nodeSelector: {kubernetes.io/os: linux}
  securityContext:
    runAsNonRoot: true
    seccompProfile: {type: RuntimeDefault}
  initContainers:
  - name: bindproxy
    image: ghcr.io/bindproxy/bindproxy:0.9.0
    args: [run, --config, /etc/bindproxy/config/bindproxy.yaml]
    restartPolicy: Always           # marks the container as a sidecar
    env:
    - {name: BINDPROXY_TERMINATION_LOG, value: /dev/termination-log}
    ports:
    - {name: bindproxy-admin, containerPort: 9390}
    startupProbe: {httpGet: {path: "/readyz?requireDirectory=true", port: 9390}, periodSeconds: 1, failureThreshold: 60}
    livenessProbe: {httpGet: {path: /livez, port: 9390}, periodSeconds: 10, failureThreshold: 3}
    resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
    securityContext:
      allowPrivilegeEscalation: false
      capabilities: {drop: [ALL]}
      readOnlyRootFilesystem: true
      runAsNonRoot: true
      seccompProfile: {type: RuntimeDefault}
    volumeMounts:
    - {name: bindproxy-config, mountPath: /etc/bindproxy/config, readOnly: true}
  containers:
  - name: wiki                      # replace with your application; this placeholder queries the directory once
    image: ghcr.io/bindproxy/bindproxy:0.9.0
    args: [probe, --ldap, "127.0.0.1:3389"]
    securityContext:
      allowPrivilegeEscalation: false
      capabilities: {drop: [ALL]}
      readOnlyRootFilesystem: true
  restartPolicy: Never
  volumes:
  - name: bindproxy-config
    configMap: {name: bindproxy-sidecar}
