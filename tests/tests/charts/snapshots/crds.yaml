# Source: bindproxy-crds/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  labels:
    app.kubernetes.io/instance: bp
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: bindproxy
    app.kubernetes.io/part-of: bindproxy
    helm.sh/chart: bindproxy-crds-0.9.0
  name: bindproxies.bindproxy.io
# cut here
