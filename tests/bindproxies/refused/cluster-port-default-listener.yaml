# The default listener has this port in the pod.
# refused: is already used inside the pod
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams:
  - {name: dc1, host: dc1.corp.example}
  cluster: {port: 3636}
