# For clients outside the cluster, behind a load balancer that sends their addresses in a PROXY protocol v2 header.
# Without the header, the proxy sees only the load balancer's address. The annotations are for the AWS Load Balancer
# Controller. They follow its documentation but have not been tested on AWS.
#
# Pods inside the cluster do not send this header, so they use a second listener. The first listener closes connections
# from outside trustedCIDRs. The load balancer also exposes the second port, without the header. Block that port on the
# load balancer, or remove the listener if no pod needs it.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata:
  name: corp
spec:
  upstreams:
  - name: dc1
    host: dc1.corp.example
  # Create this Secret with the keys username (a service account's bind DN) and password, as in minimal.yaml.
  directory: {credentialsSecretRef: {name: corp-reader}}
  listeners:
  - name: balanced
    port: 636
    tls: LDAPS
    proxyProtocol:
      mode: V2
      trustedCIDRs:
      - 10.0.0.0/24             # the load balancer's subnets; pods in these subnets could spoof any address
  - name: internal
    port: 1636
    tls: LDAPS
  serverTLS:
    dnsNames:
    - ldap.corp.example         # the load balancer's name, which the operator adds to its certificate
  service:
    type: LoadBalancer
    loadBalancerSourceRanges:
    - 192.0.2.0/24              # clients that may use the load balancer
    annotations:
      service.beta.kubernetes.io/aws-load-balancer-type: external
      # Connects directly to the pods from the load balancer's own addresses. With instance targets, connections would
      # come from the clients' addresses, which are outside trustedCIDRs.
      service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: ip
      service.beta.kubernetes.io/aws-load-balancer-target-group-attributes: preserve_client_ip.enabled=false
      # Sends the header on this port only. Older controllers support only aws-load-balancer-proxy-protocol: "*",
      # which applies to all ports.
      service.beta.kubernetes.io/aws-load-balancer-proxy-protocol-per-target-group: "636"
      # Health checks also include the header, which /readyz does not accept. This check fails while a pod cannot
      # reach any directory server, because the pod then closes its port.
      service.beta.kubernetes.io/aws-load-balancer-healthcheck-protocol: tcp
  limits:
    maxConnectionsPerClient: 200
  audit:                        # the directory does not log binds that the proxy rejects
    output: {stdout: true}
    operations: [Logins, Writes]
