# Directories that are down, slow, or come and go; too few connections to them.
rule_files: [proxy-alerts.yaml]
evaluation_interval: 1m
tests:
- name: both directories are down for all pods
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc1"}', values: '1+0x4 0+0x25'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc2"}', values: '1+0x4 0+0x25'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-1",upstream="dc1"}', values: '1+0x4 0+0x25'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-1",upstream="dc2"}', values: '1+0x4 0+0x25'}
  - {series: 'bindproxy_upstream_failovers_total{namespace="mail",bindproxy="corp",pod="corp-0",from="dc1",to="dc2"}', values: '0+0x4 0+300x25'}
  - {series: 'bindproxy_upstream_failovers_total{namespace="mail",bindproxy="corp",pod="corp-0",from="dc2",to="dc1"}', values: '0+0x30'}
  alert_rule_test:
  - {alertname: BindProxyAllUpstreamsDown, eval_time: 5m, exp_alerts: []}
  - alertname: BindProxyAllUpstreamsDown
    eval_time: 7m
    exp_alerts:
    - exp_labels: {severity: critical, namespace: mail, bindproxy: corp}
  - {alertname: BindProxyPodWithoutUpstream, eval_time: 20m, exp_alerts: []}
  - {alertname: BindProxyFailoverFlapping, eval_time: 25m, exp_alerts: []}
  - alertname: BindProxyUpstreamDown
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, upstream: dc1}
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, upstream: dc2}

- name: one pod is cut off from its only directory
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc1"}', values: '1+0x30'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-1",upstream="dc1"}', values: '1+0x4 0+0x25'}
  alert_rule_test:
  - {alertname: BindProxyAllUpstreamsDown, eval_time: 20m, exp_alerts: []}
  - {alertname: BindProxyPodWithoutUpstream, eval_time: 9m, exp_alerts: []}
  - alertname: BindProxyPodWithoutUpstream
    eval_time: 11m
    exp_alerts:
    - exp_labels: {severity: critical, namespace: mail, bindproxy: corp, pod: corp-1}
  - alertname: BindProxyUpstreamDown
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, upstream: dc1}

- name: the member of a cluster of sidecars has no route to the directory
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="wiki",pod="wiki-5f7cd",upstream="dc1"}', values: '1+0x30'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="wiki",pod="wiki-member-0",upstream="dc1"}', values: '0+0x30'}
  alert_rule_test:
  - {alertname: BindProxyPodWithoutUpstream, eval_time: 20m, exp_alerts: []}

- name: a directory is restarted, under a load whose logins fail over until that is seen; then a pod is replaced
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",instance="a",upstream="dc1"}', values: '1+0x9 0+0x3 1+0x10 stale'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",instance="b",upstream="dc1"}', values: '_x26 1+0x30'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",instance="a",upstream="dc2"}', values: '1+0x24 stale'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",instance="b",upstream="dc2"}', values: '_x26 1+0x30'}
  - {series: 'bindproxy_upstream_failovers_total{namespace="mail",bindproxy="corp",pod="corp-0",instance="a",from="dc1",to="dc2"}', values: '0+0x9 4000+0x14 stale'}
  - {series: 'bindproxy_upstream_failovers_total{namespace="mail",bindproxy="corp",pod="corp-0",instance="b",from="dc1",to="dc2"}', values: '_x26 0+0x30'}
  alert_rule_test:
  - {alertname: BindProxyAllUpstreamsDown, eval_time: 13m, exp_alerts: []}
  - {alertname: BindProxyUpstreamDown, eval_time: 13m, exp_alerts: []}
  - {alertname: BindProxyFailoverFlapping, eval_time: 15m, exp_alerts: []}
  - {alertname: BindProxyFailoverFlapping, eval_time: 30m, exp_alerts: []}
  - {alertname: BindProxyPodWithoutUpstream, eval_time: 13m, exp_alerts: []}

- name: a directory comes and goes
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc1"}', values: '1 1 0 0 1 1 0 0 1 1 0 1+0x20'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc2"}', values: '1+0x40'}
  alert_rule_test:
  - alertname: BindProxyFailoverFlapping
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, upstream: dc1}

- name: logins keep failing over from a directory whose health checks pass; counters begin anew at a restart
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc1"}', values: '1+0x40'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc2"}', values: '1+0x40'}
  - {series: 'bindproxy_upstream_failovers_total{namespace="mail",bindproxy="corp",pod="corp-0",from="dc1",to="dc2"}', values: '0+5x40'}
  - {series: 'bindproxy_upstream_failovers_total{namespace="mail",bindproxy="corp",pod="corp-0",from="dc2",to="dc1"}', values: '900+0x20 0+0x20'}
  alert_rule_test:
  - {alertname: BindProxyFailoverFlapping, eval_time: 9m, exp_alerts: []}
  - alertname: BindProxyFailoverFlapping
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, upstream: dc1}

- name: dc1 takes seconds for a bind, dc2 does not, and nobody asks dc3; searches do not count
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_request_duration_seconds_bucket{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc1",op="bind",le="1"}', values: '0+50x40'}
  - {series: 'bindproxy_upstream_request_duration_seconds_bucket{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc1",op="bind",le="2.5"}', values: '0+60x40'}
  - {series: 'bindproxy_upstream_request_duration_seconds_bucket{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc1",op="bind",le="+Inf"}', values: '0+60x40'}
  - {series: 'bindproxy_upstream_request_duration_seconds_bucket{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc2",op="bind",le="1"}', values: '0+60x20 0+60x20'}
  - {series: 'bindproxy_upstream_request_duration_seconds_bucket{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc2",op="bind",le="2.5"}', values: '0+60x20 0+60x20'}
  - {series: 'bindproxy_upstream_request_duration_seconds_bucket{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc2",op="bind",le="+Inf"}', values: '0+60x20 0+60x20'}
  - {series: 'bindproxy_upstream_request_duration_seconds_bucket{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc2",op="other",le="2.5"}', values: '0+0x40'}
  - {series: 'bindproxy_upstream_request_duration_seconds_bucket{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc2",op="other",le="+Inf"}', values: '0+60x40'}
  - {series: 'bindproxy_upstream_request_duration_seconds_bucket{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc3",op="bind",le="2.5"}', values: '0+0x40'}
  - {series: 'bindproxy_upstream_request_duration_seconds_bucket{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc3",op="bind",le="+Inf"}', values: '0+0x40'}
  alert_rule_test:
  - {alertname: BindProxyUpstreamSlow, eval_time: 5m, exp_alerts: []}
  - alertname: BindProxyUpstreamSlow
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, upstream: dc1}

- name: requests find no free connection; a restart of another BindProxy is no event
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_queue_timeouts_total{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '0+0x4 0+1x20'}
  - {series: 'bindproxy_upstream_queue_timeouts_total{namespace="mail",bindproxy="corp",pod="corp-1"}', values: '0+0x30'}
  - {series: 'bindproxy_upstream_queue_timeouts_total{namespace="mail",bindproxy="lab",pod="lab-0"}', values: '40+0x9 0+0x20'}
  alert_rule_test:
  - {alertname: BindProxyUpstreamQueueTimeouts, eval_time: 9m, exp_alerts: []}
  - alertname: BindProxyUpstreamQueueTimeouts
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp}

- name: some, all and none of the endpoints of an upstream are down
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",upstream="some"}', values: '1+0x40'}
  - {series: 'bindproxy_upstream_endpoints{namespace="mail",bindproxy="corp",pod="corp-0",upstream="some",state="down"}', values: '1+0x40'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",upstream="all"}', values: '0+0x40'}
  - {series: 'bindproxy_upstream_endpoints{namespace="mail",bindproxy="corp",pod="corp-0",upstream="all",state="down"}', values: '3+0x40'}
  - {series: 'bindproxy_upstream_up{namespace="mail",bindproxy="corp",pod="corp-0",upstream="none"}', values: '1+0x40'}
  - {series: 'bindproxy_upstream_endpoints{namespace="mail",bindproxy="corp",pod="corp-0",upstream="none",state="down"}', values: '0+0x40'}
  alert_rule_test:
  - {alertname: BindProxyEndpointsDown, eval_time: 25m, exp_alerts: []}
  - alertname: BindProxyEndpointsDown
    eval_time: 35m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, upstream: some}

- name: a replica that stays empty, and one that is filled in time
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_sick{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc1",reason="entries_missing"}', values: '1+0x20'}
  - {series: 'bindproxy_upstream_sick{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc2",reason="entries_missing"}', values: '1+0x5 0+0x15'}
  alert_rule_test:
  - {alertname: BindProxyUpstreamSick, eval_time: 5m, exp_alerts: []}
  - alertname: BindProxyUpstreamSick
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, upstream: dc1, reason: entries_missing}

- name: a server whose password backend stays down, as one pod of two has seen, and one that is back in time
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_distrusted{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc1"}', values: '1+0x10'}
  - {series: 'bindproxy_upstream_distrusted{namespace="mail",bindproxy="corp",pod="corp-1",upstream="dc1"}', values: '0+0x10'}
  - {series: 'bindproxy_upstream_distrusted{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc2"}', values: '1+0x3 0+0x7'}
  alert_rule_test:
  - {alertname: BindProxyUpstreamDistrusted, eval_time: 3m, exp_alerts: []}
  - alertname: BindProxyUpstreamDistrusted
    eval_time: 8m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, upstream: dc1}

- name: a server whose certificate ends after 27 hours, and one that gets a new one in time
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_certificate_not_after_timestamp_seconds{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc1"}', values: '97200+0x300'}
  - {series: 'bindproxy_upstream_certificate_not_after_timestamp_seconds{namespace="mail",bindproxy="corp",pod="corp-0",upstream="dc2"}', values: '97200+0x30 2592000+0x270'}
  alert_rule_test:
  - {alertname: BindProxyUpstreamCertificateExpiring, eval_time: 50m, exp_alerts: []}
  - alertname: BindProxyUpstreamCertificateExpiring
    eval_time: 2h
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, upstream: dc1}
  - alertname: BindProxyUpstreamCertificateExpiring
    eval_time: 4h
    exp_alerts:
    - exp_labels: {severity: critical, namespace: mail, bindproxy: corp, upstream: dc1}
