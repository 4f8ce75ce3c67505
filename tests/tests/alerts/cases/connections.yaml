# Limits on connections.
rule_files: [proxy-alerts.yaml]
evaluation_interval: 1m
tests:
- name: corp-0 has many connections on two listeners, corp-1 few descriptors left, corp-2 a short rush, corp-3 has room
  interval: 1m
  input_series:
  - {series: 'bindproxy_connections_active{namespace="mail",bindproxy="corp",pod="corp-0",listener="ldap"}', values: '50+0x40'}
  - {series: 'bindproxy_connections_active{namespace="mail",bindproxy="corp",pod="corp-0",listener="ldaps"}', values: '40+0x40'}
  - {series: 'bindproxy_connections_limit{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '100+0x40'}
  - {series: 'process_open_fds{namespace="mail",bindproxy="corp",pod="corp-1"}', values: '900+0x40'}
  - {series: 'process_max_fds{namespace="mail",bindproxy="corp",pod="corp-1"}', values: '1024+0x40'}
  - {series: 'bindproxy_connections_active{namespace="mail",bindproxy="corp",pod="corp-2",listener="ldap"}', values: '10+0x5 95+0x5 10+0x30'}
  - {series: 'bindproxy_connections_limit{namespace="mail",bindproxy="corp",pod="corp-2"}', values: '100+0x40'}
  - {series: 'bindproxy_connections_active{namespace="mail",bindproxy="corp",pod="corp-3",listener="ldap"}', values: '70+0x40'}
  - {series: 'bindproxy_connections_limit{namespace="mail",bindproxy="corp",pod="corp-3"}', values: '100+0x40'}
  - {series: 'process_open_fds{namespace="mail",bindproxy="corp",pod="corp-3"}', values: '150+0x40'}
  - {series: 'process_max_fds{namespace="mail",bindproxy="corp",pod="corp-3"}', values: '1024+0x40'}
  alert_rule_test:
  - {alertname: BindProxyConnectionsNearLimit, eval_time: 8m, exp_alerts: []}
  - alertname: BindProxyConnectionsNearLimit
    eval_time: 14m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, pod: corp-0}
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, pod: corp-1}

- name: corp refuses a client every minute, slow cuts one off every minute, and lab refused one once
  interval: 1m
  input_series:
  - {series: 'bindproxy_shared_refused_total{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '0+1x60'}
  - {series: 'bindproxy_shared_backlog_closed_total{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '0+0x60'}
  - {series: 'bindproxy_shared_refused_total{namespace="mail",bindproxy="slow",pod="slow-0"}', values: '0+0x60'}
  - {series: 'bindproxy_shared_backlog_closed_total{namespace="mail",bindproxy="slow",pod="slow-0"}', values: '0+1x60'}
  - {series: 'bindproxy_shared_refused_total{namespace="mail",bindproxy="lab",pod="lab-0"}', values: '0 1+0x59'}
  - {series: 'bindproxy_shared_backlog_closed_total{namespace="mail",bindproxy="lab",pod="lab-0"}', values: '0+0x60'}
  alert_rule_test:
  - {alertname: BindProxySharingRefusesClients, eval_time: 20m, exp_alerts: []}
  - alertname: BindProxySharingRefusesClients
    eval_time: 40m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp}
    - exp_labels: {severity: warning, namespace: mail, bindproxy: slow}
