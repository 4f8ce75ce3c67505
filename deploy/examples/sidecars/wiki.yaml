# An application with three pods whose sidecars form a cluster (Kubernetes 1.33 or later; no operator). It requires the
# wiki-bindproxy Secret; see docs/sidecar.md. Replace "wiki" with your application's name, and enter your own values in
# the lines marked "yours".
apiVersion: v1
kind: ConfigMap
metadata:
  name: wiki-bindproxy
data:
  bindproxy.yaml: |
    listeners:
    - {name: ldap, address: "127.0.0.1:3389"}
    # The help desk sees this name instead of 127.0.0.1.
    applications:
    - {name: Wiki, listeners: [ldap], hint: "kubectl logs -l app=wiki -c wiki --tail=-1 | grep {login}"}
    upstreams:
    - name: ldap1
      host: ldap1.example.org                               # yours
      port: 636
      tls: {mode: LDAPS, caFile: /etc/bindproxy/secret/ldap-ca.crt}
    # If you have no service account, omit directory and softLockout. The negative cache still rejects old passwords.
    directory:
      bindDN: cn=bindproxy,ou=services,dc=example,dc=org    # yours
      passwordFile: /etc/bindproxy/secret/reader.password
    softLockout: {}
    # OpenLDAP does not expose which of its policies is the default. For other directories, delete lockoutPolicy.
    lockoutPolicy: {maxFailures: 5, windowSeconds: 600, lockoutSeconds: 1800}    # yours
    cache:
      maxEntries: 10000
      keyFile: /etc/bindproxy/secret/hash.key
    cluster:
      name: wiki
      address: "[::]:7946"
      discovery: {static: ["wiki-members:7946", "wiki-any-member:7946"]}
      certificateFile: /etc/bindproxy/secret/member.crt
      keyFile: /etc/bindproxy/secret/member.key
      caFile: /etc/bindproxy/secret/ca.crt
    # For the kubelet's probes and for Prometheus. The API is available only inside the pod.
    admin: {address: "[::]:9390"}
---
# Lists all pods, even on first startup, when none is ready yet.
apiVersion: v1
kind: Service
metadata:
  name: wiki-members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: wiki}
  ports:
  - {name: tcp-members, port: 7946}
---
# Routes to any pod, even while a DNS cache is outdated. That pod supplies the other members' addresses.
apiVersion: v1
kind: Service
metadata:
  name: wiki-any-member
spec:
  publishNotReadyAddresses: true
  selector: {app: wiki}
  ports:
  - {name: tcp-members, port: 7946}
---
# A NetworkPolicy blocks every port that no rule allows, so this one also lists the application's ports. If the pods
# already have a policy, omit the last rule.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: wiki-bindproxy
spec:
  podSelector:
    matchLabels: {app: wiki}
  policyTypes: [Ingress]
  ingress:
  - ports: [{port: 7946}]
    from:
    - podSelector:
        matchLabels: {app: wiki}
  - ports: [{port: 9390}]
    from:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}    # yours: where Prometheus runs
  - ports: [{port: 8080}]                                         # yours: all ports of the application
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: wiki
spec:
  replicas: 3
  # Lets a new pod copy the cache before an old pod is terminated.
  strategy:
    rollingUpdate: {maxUnavailable: 0}
  selector:
    matchLabels: {app: wiki}
  template:
    metadata:
      labels: {app: wiki}
    spec:
      nodeSelector: {kubernetes.io/os: linux}
      initContainers:
      - name: bindproxy
        image: ghcr.io/bindproxy/bindproxy:0.9.0
        args: [run, --config, /etc/bindproxy/config/bindproxy.yaml]
        restartPolicy: Always           # marks the container as a sidecar
        env:
        - {name: BINDPROXY_TERMINATION_LOG, value: /dev/termination-log}
        # Keeps the application from using the admin API.
        - {name: BINDPROXY_LOOPBACK_TOKEN, valueFrom: {secretKeyRef: {name: wiki-bindproxy, key: admin.token}}}
        ports:
        - {name: bindproxy-admin, containerPort: 9390}
        # Stops a rollout whose new pod cannot reach the directory while the other pods can.
        startupProbe: {httpGet: {path: "/readyz?requireDirectory=true", port: 9390}, periodSeconds: 1, failureThreshold: 60}
        livenessProbe: {httpGet: {path: /livez, port: 9390}, periodSeconds: 10, failureThreshold: 3}
        # Keeps the cache until the replacement of an evicted pod has copied it. Omit this in a Job.
        lifecycle: {preStop: {sleep: {seconds: 15}}}
        resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
        securityContext:
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          readOnlyRootFilesystem: true
          runAsNonRoot: true
          seccompProfile: {type: RuntimeDefault}
        volumeMounts:
        - {name: bindproxy-config, mountPath: /etc/bindproxy/config, readOnly: true}
        - {name: bindproxy-secret, mountPath: /etc/bindproxy/secret, readOnly: true}
      containers:
      - name: wiki                      # yours: connect it to ldap://127.0.0.1:3389; this placeholder only waits
        image: ghcr.io/bindproxy/bindproxy:0.9.0
        args: [demo, directory]
        securityContext:
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          runAsNonRoot: true
          seccompProfile: {type: RuntimeDefault}
      volumes:
      - {name: bindproxy-config, configMap: {name: wiki-bindproxy}}
      - {name: bindproxy-secret, secret: {secretName: wiki-bindproxy}}
