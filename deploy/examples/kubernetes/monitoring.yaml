# Scraping and alerts for the Prometheus operator. If that operator is not installed, the BindProxy still works, and the
# Accepted condition lists the ignored options.
#
# Leave prometheusRule disabled if the chart creates the alerts for all BindProxies (prometheusRule.enabled). Each alert
# has a runbook in docs/runbooks.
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
  monitoring:
    podMonitor:
      enabled: true
      intervalSeconds: 30
      labels:
        release: prometheus     # the label that your Prometheus uses to select the object
    prometheusRule:
      enabled: true
      labels:
        release: prometheus
