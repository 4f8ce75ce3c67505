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
  - {name: l1, port: 1401}
  - {name: l2, port: 1402}
  - {name: l3, port: 1403}
  - {name: l4, port: 1404}
  - {name: l5, port: 1405}
  - {name: l6, port: 1406}
  - {name: l7, port: 1407}
  - {name: l8, port: 1408}
  - {name: l9, port: 1409}
  - {name: l10, port: 1410}
  - {name: l11, port: 1411}
  - {name: l12, port: 1412}
  - {name: l13, port: 1413}
  - {name: l14, port: 1414}
  - {name: l15, port: 1415}
  - {name: l16, port: 1416}
  - {name: l17, port: 1417}
