module bindproxy.io/tests/definitions

go 1.27.0

require (
	github.com/cert-manager/cert-manager v1.22.0
	github.com/prometheus-operator/prometheus-operator v0.96.0
)
