# How servers are chosen, watched and waited for.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  upstreamPolicy:
    strategy: LeastConnections
    connectTimeoutSeconds: 5
    requestTimeoutSeconds: 20
    maxConnectionsPerPod: 256
    reservedForBinds: 32
    idleTimeoutSeconds: 60
    sharing: {mode: SameCredentials, connectionsPerIdentity: 2, afterMilliseconds: 2000, maxInFlight: 32, maxBacklogBytes: 1048576}
    tellClientAddress: Auto
    healthCheck: {enabled: true, intervalSeconds: 10, failureThreshold: 2, successThreshold: 1}
