# Generated; refresh it with `BINDPROXY_REFRESH=1 cargo test -p bindproxy-operator --lib golden`.
---
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: corp
    app.kubernetes.io/managed-by: bindproxy-operator
    app.kubernetes.io/name: bindproxy
    app.kubernetes.io/part-of: bindproxy
  name: corp
  namespace: mail
  ownerReferences:
  - apiVersion: bindproxy.io/v1alpha1
    controller: true
    kind: BindProxy
    name: corp
    uid: 6f1f7ff6-1a77-4d2e-9a4c-3d0f1c3f8a55
---
apiVersion: v1
data:
  bindproxy.yaml: |
    listeners:
    - {name: ldap, address: '[::]:3389'}
    upstreams:
    - {name: dc1, host: dc1.corp.example, tls: {mode: LDAPS}}
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: corp
    app.kubernetes.io/managed-by: bindproxy-operator
    app.kubernetes.io/name: bindproxy
    app.kubernetes.io/part-of: bindproxy
  name: corp-config
  namespace: mail
  ownerReferences:
  - apiVersion: bindproxy.io/v1alpha1
    controller: true
    kind: BindProxy
    name: corp
    uid: 6f1f7ff6-1a77-4d2e-9a4c-3d0f1c3f8a55
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: corp
    app.kubernetes.io/managed-by: bindproxy-operator
    app.kubernetes.io/name: bindproxy
    app.kubernetes.io/part-of: bindproxy
    bindproxy.io/service: peers
  name: corp-peers
  namespace: mail
  ownerReferences:
  - apiVersion: bindproxy.io/v1alpha1
    controller: true
    kind: BindProxy
    name: corp
    uid: 6f1f7ff6-1a77-4d2e-9a4c-3d0f1c3f8a55
spec:
  clusterIP: None
  ports:
  - name: peers
    port: 7946
    protocol: TCP
    targetPort: peers
  - appProtocol: http
    name: admin
    port: 9390
    protocol: TCP
    targetPort: admin
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/instance: corp
    app.kubernetes.io/name: bindproxy
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: corp
    app.kubernetes.io/managed-by: bindproxy-operator
    app.kubernetes.io/name: bindproxy
    app.kubernetes.io/part-of: bindproxy
  name: corp-any-peer
  namespace: mail
  ownerReferences:
  - apiVersion: bindproxy.io/v1alpha1
    controller: true
    kind: BindProxy
    name: corp
    uid: 6f1f7ff6-1a77-4d2e-9a4c-3d0f1c3f8a55
spec:
  ports:
  - name: peers
    port: 7946
    protocol: TCP
    targetPort: peers
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/instance: corp
    app.kubernetes.io/name: bindproxy
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: corp
    app.kubernetes.io/managed-by: bindproxy-operator
    app.kubernetes.io/name: bindproxy
    app.kubernetes.io/part-of: bindproxy
  name: corp
  namespace: mail
  ownerReferences:
  - apiVersion: bindproxy.io/v1alpha1
    controller: true
    kind: BindProxy
    name: corp
    uid: 6f1f7ff6-1a77-4d2e-9a4c-3d0f1c3f8a55
spec:
  ports:
  - appProtocol: ldaps
    name: ldaps
    port: 636
    protocol: TCP
    targetPort: ldaps
  publishNotReadyAddresses: false
  selector:
    app.kubernetes.io/instance: corp
    app.kubernetes.io/name: bindproxy
  type: ClusterIP
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: corp
    app.kubernetes.io/managed-by: bindproxy-operator
    app.kubernetes.io/name: bindproxy
    app.kubernetes.io/part-of: bindproxy
  name: corp
  namespace: mail
  ownerReferences:
  - apiVersion: bindproxy.io/v1alpha1
    controller: true
    kind: BindProxy
    name: corp
    uid: 6f1f7ff6-1a77-4d2e-9a4c-3d0f1c3f8a55
spec:
  minReadySeconds: 5
  podManagementPolicy: Parallel
  replicas: 3
  revisionHistoryLimit: 5
  selector:
    matchLabels:
      app.kubernetes.io/instance: corp
      app.kubernetes.io/name: bindproxy
  serviceName: corp-peers
  template:
    metadata:
      annotations:
        bindproxy.io/restart-hash: 0123456789abcdef
        kubectl.kubernetes.io/default-container: bindproxy
      labels:
        app.kubernetes.io/component: proxy
        app.kubernetes.io/instance: corp
        app.kubernetes.io/managed-by: bindproxy-operator
        app.kubernetes.io/name: bindproxy
        app.kubernetes.io/part-of: bindproxy
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/instance: corp
                  app.kubernetes.io/name: bindproxy
              topologyKey: topology.kubernetes.io/zone
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --config
        - /etc/bindproxy/config/bindproxy.yaml
        env:
        - name: BINDPROXY_LOG_FORMAT
          value: json
        - name: BINDPROXY_TERMINATION_LOG
          value: /dev/termination-log
        - name: BINDPROXY_NODE_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        - name: BINDPROXY_PEERS_SERVICE
          value: corp-any-peer.mail.svc.cluster.local.
        image: localhost/bindproxy:dev
        lifecycle:
          preStop:
            sleep:
              seconds: 5
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /livez
            port: admin
            scheme: HTTP
          periodSeconds: 10
          successThreshold: 1
          timeoutSeconds: 3
        name: bindproxy
        ports:
        - containerPort: 3636
          name: ldaps
          protocol: TCP
        - containerPort: 9390
          name: admin
          protocol: TCP
        - containerPort: 7946
          name: peers
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz?requireDirectory=true
            port: admin
            scheme: HTTP
          periodSeconds: 2
          successThreshold: 1
          timeoutSeconds: 2
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 60
          httpGet:
            path: /startupz
            port: admin
            scheme: HTTP
          periodSeconds: 1
          successThreshold: 1
          timeoutSeconds: 1
        terminationMessagePath: /dev/termination-log
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/bindproxy/config
          name: config
          readOnly: true
        - mountPath: /etc/bindproxy/cluster
          name: cluster
          readOnly: true
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: corp
      terminationGracePeriodSeconds: 45
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/instance: corp
            app.kubernetes.io/name: bindproxy
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          defaultMode: 292
          name: corp-config
        name: config
      - name: cluster
        secret:
          defaultMode: 292
          secretName: corp-cluster
  updateStrategy:
    type: RollingUpdate
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: corp
    app.kubernetes.io/managed-by: bindproxy-operator
    app.kubernetes.io/name: bindproxy
    app.kubernetes.io/part-of: bindproxy
  name: corp
  namespace: mail
  ownerReferences:
  - apiVersion: bindproxy.io/v1alpha1
    controller: true
    kind: BindProxy
    name: corp
    uid: 6f1f7ff6-1a77-4d2e-9a4c-3d0f1c3f8a55
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/instance: corp
      app.kubernetes.io/name: bindproxy
  unhealthyPodEvictionPolicy: AlwaysAllow
