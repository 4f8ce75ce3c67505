# The alerts for hosts. Each expectation lists all alerts that fire.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
- name: a sprayed password is accepted
  interval: 1m
  input_series:
  - {series: 'bindproxy_spray_hits_total{job="bindproxy",instance="a"}', values: '0+0x9 1+0x20'}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 9m
    exp_samples: []
  - expr: ALERTS{alertstate="firing"}
    eval_time: 12m
    exp_samples:
    - {labels: 'ALERTS{alertstate="firing",job="bindproxy",alertname="BindproxySprayedPasswordAccepted",severity="critical",instance="a"}', value: 1}

- name: two members lose each other, beside a standalone proxy
  interval: 1m
  input_series:
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="a",state="alive"}', values: '1+0x4 0+0x25'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="a"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="a",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="a"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="b",state="alive"}', values: '1+0x4 0+0x25'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="b"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="b",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="b"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="c",state="alive"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="c"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="c",complete="true"}', values: '0+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="c"}', values: '0+0x30'}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 4m
    exp_samples: []
  - expr: ALERTS{alertstate="firing"}
    eval_time: 9m
    exp_samples: []
  - expr: ALERTS{alertstate="firing"}
    eval_time: 12m
    exp_samples:
    - {labels: 'ALERTS{alertstate="firing",job="bindproxy",alertname="BindproxyClusterPartition",severity="critical",state="alive",instance="a"}', value: 1}
    - {labels: 'ALERTS{alertstate="firing",job="bindproxy",alertname="BindproxyClusterPartition",severity="critical",state="alive",instance="b"}', value: 1}

- name: two members cannot resolve each other
  interval: 1m
  input_series:
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="a",state="alive"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="a"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="a",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="a"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="b",state="alive"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="b"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="b",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="b"}', values: '0+0x30'}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 6m
    exp_samples:
    - {labels: 'ALERTS{alertstate="firing",job="bindproxy",alertname="BindproxyClusterPartition",severity="critical",state="alive",instance="a"}', value: 1}
    - {labels: 'ALERTS{alertstate="firing",job="bindproxy",alertname="BindproxyClusterPartition",severity="critical",state="alive",instance="b"}', value: 1}

- name: a third member, which the others do not list, is cut off
  interval: 1m
  input_series:
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="a",state="alive"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="a"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="a",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="a"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="b",state="alive"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="b"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="b",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="b"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="c",state="alive"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="c"}', values: '2+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="c",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="c"}', values: '0+0x30'}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 6m
    exp_samples:
    - {labels: 'ALERTS{alertstate="firing",job="bindproxy",alertname="BindproxyClusterPartition",severity="critical",state="alive",instance="c"}', value: 1}

- name: one job scrapes two healthy clusters and two standalone proxies
  interval: 1m
  input_series:
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="a",state="alive"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="a"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="a",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="a"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="b",state="alive"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="b"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="b",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="b"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="c",state="alive"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="c"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="c",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="c"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="d",state="alive"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="d"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="d",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="d"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="e",state="alive"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="e"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="e",complete="true"}', values: '0+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="e"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="f",state="alive"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="f"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="f",complete="true"}', values: '0+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="f"}', values: '0+0x30'}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 20m
    exp_samples: []

- name: a member that is down is no partition
  interval: 1m
  input_series:
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="a",state="alive"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="a"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="a",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="a"}', values: '0+0x30'}
  - {series: 'up{job="bindproxy",instance="b",team="mail"}', values: '0+0x30'}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 20m
    exp_samples:
    - {labels: 'ALERTS{alertstate="firing",job="bindproxy",alertname="BindproxyDown",severity="critical",instance="b",team="mail"}', value: 1}

- name: a member that drains is no partition
  interval: 1m
  input_series:
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="a",state="alive"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="a"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="a",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="a"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="b",state="alive"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="b"}', values: '1+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="b",complete="true"}', values: '1+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="b"}', values: '1+0x30'}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 20m
    exp_samples: []

- name: a certificate has little more than a day left, and the alert keeps the labels of its target
  interval: 1m
  input_series:
  - {series: 'bindproxy_certificate_not_after_timestamp_seconds{job="bindproxy",instance="a",role="server",team="mail"}', values: '86700+0x30'}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 0m
    exp_samples:
    - {labels: 'ALERTS{alertstate="firing",job="bindproxy",alertname="BindproxyCertificateEnds",severity="warning",instance="a",role="server",team="mail"}', value: 1}
  - expr: ALERTS{alertstate="firing"}
    eval_time: 10m
    exp_samples:
    - {labels: 'ALERTS{alertstate="firing",job="bindproxy",alertname="BindproxyCertificateEnds",severity="critical",instance="a",role="server",team="mail"}', value: 1}

- name: a healthy standalone proxy, with a device that sends an old password
  interval: 1m
  input_series:
  - {series: 'bindproxy_cluster_peers{job="bindproxy",instance="a",state="alive"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_discovered_peers{job="bindproxy",instance="a"}', values: '0+0x30'}
  - {series: 'bindproxy_cluster_joined{job="bindproxy",instance="a",complete="true"}', values: '0+0x30'}
  - {series: 'bindproxy_draining{job="bindproxy",instance="a"}', values: '0+0x30'}
  - {series: 'up{job="bindproxy",instance="a"}', values: '1+0x30'}
  - {series: 'process_start_time_seconds{job="bindproxy",instance="a"}', values: '1+0x30'}
  - {series: 'process_open_fds{job="bindproxy",instance="a"}', values: '40+0x30'}
  - {series: 'process_max_fds{job="bindproxy",instance="a"}', values: '65536+0x30'}
  - {series: 'bindproxy_upstream_up{job="bindproxy",instance="a",upstream="ldap1"}', values: '1+0x30'}
  - {series: 'bindproxy_spray_hits_total{job="bindproxy",instance="a"}', values: '0+0x30'}
  - {series: 'bindproxy_config_last_reload_successful{job="bindproxy",instance="a"}', values: '1+0x30'}
  - {series: 'bindproxy_lockout_attempts_prevented_total{job="bindproxy",instance="a"}', values: '0+6x30'}
  - {series: 'bindproxy_cache_entries{job="bindproxy",instance="a"}', values: '10+0x30'}
  - {series: 'bindproxy_cache_capacity_entries{job="bindproxy",instance="a"}', values: '1000000+0x30'}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 30m
    exp_samples: []

- name: a member stays missing, and another differs only while an update is distributed
  interval: 1m
  input_series:
  - {series: 'bindproxy_cluster_member_problem{job="bindproxy",instance="a",member="c",problem="missing"}', values: '1+0x40'}
  - {series: 'bindproxy_cluster_member_problem{job="bindproxy",instance="b",member="c",problem="missing"}', values: '1+0x40'}
  - {series: 'bindproxy_cluster_member_problem{job="bindproxy",instance="a",member="b",problem="different"}', values: '1+0x20 stale'}
  promql_expr_test:
  - expr: ALERTS{alertstate="firing"}
    eval_time: 29m
    exp_samples: []
  - expr: ALERTS{alertstate="firing"}
    eval_time: 31m
    exp_samples:
    - {labels: 'ALERTS{alertstate="firing",job="bindproxy",alertname="BindproxyClusterMemberProblem",severity="warning",member="c",problem="missing"}', value: 1}
