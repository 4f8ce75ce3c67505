# Lets the Prometheus operator scrape the sidecars of wiki.yaml, whether they are injected or added by hand.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: wiki-bindproxy
  labels: {release: prometheus}       # yours: the label by which your Prometheus selects PodMonitors
spec:
  selector:
    matchLabels: {app: wiki}
  podMetricsEndpoints:
  - port: bindproxy-admin
    # The dashboard and the chart's alerts tell one cluster from another by this label.
    relabelings:
    - {targetLabel: bindproxy, replacement: wiki}
