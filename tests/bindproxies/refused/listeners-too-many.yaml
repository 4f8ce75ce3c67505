# 17 listeners.
# refused: spec.listeners
# refused: Too many
# refused: must have at most 16 items
# by: schema
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams: [{name: dc1, host: dc1.corp.example}]
  listeners:
  - {name: l1, port: 1401, tls: Disabled}
  - {name: l2, port: 1402, tls: Disabled}
  - {name: l3, port: 1403, tls: Disabled}
  - {name: l4, port: 1404, tls: Disabled}
  - {name: l5, port: 1405, tls: Disabled}
  - {name: l6, port: 1406, tls: Disabled}
  - {name: l7, port: 1407, tls: Disabled}
  - {name: l8, port: 1408, tls: Disabled}
  - {name: l9, port: 1409, tls: Disabled}
  - {name: l10, port: 1410, tls: Disabled}
  - {name: l11, port: 1411, tls: Disabled}
  - {name: l12, port: 1412, tls: Disabled}
  - {name: l13, port: 1413, tls: Disabled}
  - {name: l14, port: 1414, tls: Disabled}
  - {name: l15, port: 1415, tls: Disabled}
  - {name: l16, port: 1416, tls: Disabled}
  - {name: l17, port: 1417, tls: Disabled}
