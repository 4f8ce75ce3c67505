# The most listeners and applications.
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
  applications:
  - {name: Application 1, listeners: [l1]}
  - {name: Application 2, listeners: [l2]}
  - {name: Application 3, listeners: [l3]}
  - {name: Application 4, listeners: [l4]}
  - {name: Application 5, listeners: [l5]}
  - {name: Application 6, listeners: [l6]}
  - {name: Application 7, listeners: [l7]}
  - {name: Application 8, listeners: [l8]}
  - {name: Application 9, listeners: [l9]}
  - {name: Application 10, listeners: [l10]}
  - {name: Application 11, listeners: [l11]}
  - {name: Application 12, listeners: [l12]}
  - {name: Application 13, listeners: [l13]}
  - {name: Application 14, listeners: [l14]}
  - {name: Application 15, listeners: [l15]}
  - {name: Application 16, listeners: [l16]}
