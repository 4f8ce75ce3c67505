# An application with two listeners, beside a listener for all others.
apiVersion: bindproxy.io/v1alpha1
kind: BindProxy
metadata: {name: corp}
spec:
  upstreams: [{name: dc1, host: dc1.corp.example}]
  listeners: [{name: ldap, port: 389, tls: Disabled}, {name: webmail, port: 1389, tls: Disabled}, {name: calendar, port: 1390, tls: Disabled}]
  applications:
  - {name: Webmail, listeners: [webmail, calendar], hint: "kubectl logs -n mail deploy/webmail | grep {login}"}
