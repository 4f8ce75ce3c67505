# The memory for failed binds.
rule_files: [proxy-alerts.yaml]
evaluation_interval: 1m
tests:
- name: one pod is nearly full, another was for a moment, a third has just started and knows nothing
  interval: 1m
  input_series:
  - {series: 'bindproxy_cache_entries{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '800+50x3 950+0x40'}
  - {series: 'bindproxy_cache_capacity_entries{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '1000+0x45'}
  - {series: 'bindproxy_cache_entries{namespace="mail",bindproxy="corp",pod="corp-1"}', values: '950+0x4 200+0x40'}
  - {series: 'bindproxy_cache_capacity_entries{namespace="mail",bindproxy="corp",pod="corp-1"}', values: '1000+0x45'}
  - {series: 'bindproxy_cache_entries{namespace="mail",bindproxy="corp",pod="corp-2"}', values: '0+0x45'}
  - {series: 'bindproxy_cache_capacity_entries{namespace="mail",bindproxy="corp",pod="corp-2"}', values: '0+0x45'}
  alert_rule_test:
  - {alertname: BindProxyCacheFull, eval_time: 10m, exp_alerts: []}
  - alertname: BindProxyCacheFull
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, pod: corp-0}
- name: one pod has nearly no room for names, and another got more in time
  interval: 1m
  input_series:
  - {series: 'bindproxy_cache_names_fill_ratio{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '0.95+0x30'}
  - {series: 'bindproxy_cache_names_fill_ratio{namespace="mail",bindproxy="corp",pod="corp-1"}', values: '1+0x9 0.5+0x20'}
  alert_rule_test:
  - {alertname: BindProxyNameTableFull, eval_time: 10m, exp_alerts: []}
  - alertname: BindProxyNameTableFull
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, pod: corp-0}
