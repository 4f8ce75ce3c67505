# Wrong passwords: known ones, new ones, and what the directory makes of them.
rule_files: [proxy-alerts.yaml]
evaluation_interval: 1m
tests:
- name: devices hammer one BindProxy through two pods; another one has a single device and a restart
  interval: 1m
  input_series:
  - {series: 'bindproxy_lockout_attempts_prevented_total{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '0+200x40'}
  - {series: 'bindproxy_lockout_attempts_prevented_total{namespace="mail",bindproxy="corp",pod="corp-1"}', values: '0+200x40'}
  - {series: 'bindproxy_lockout_attempts_prevented_total{namespace="mail",bindproxy="lab",pod="lab-0"}', values: '9000+60x15 0+60x24'}
  alert_rule_test:
  - {alertname: BindProxyInvalidCredentialStorm, eval_time: 10m, exp_alerts: []}
  - alertname: BindProxyInvalidCredentialStorm
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp}

- name: a burst of five minutes
  interval: 1m
  input_series:
  - {series: 'bindproxy_lockout_attempts_prevented_total{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '0+0x5 0+6000x5 30000+0x40'}
  alert_rule_test:
  - {alertname: BindProxyInvalidCredentialStorm, eval_time: 16m, exp_alerts: []}
  - {alertname: BindProxyInvalidCredentialStorm, eval_time: 30m, exp_alerts: []}

- name: after a quiet day somebody guesses; where it is always like that, and in a new installation, nothing is unusual
  interval: 2m
  input_series:
  - {series: 'bindproxy_build_info{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '1+0x800'}
  - {series: 'bindproxy_build_info{namespace="mail",bindproxy="busy",pod="busy-0"}', values: '1+0x800'}
  - {series: 'bindproxy_build_info{namespace="mail",bindproxy="restarted",pod="restarted-0"}', values: '1+0x800'}
  - {series: 'bindproxy_build_info{namespace="mail",bindproxy="new",pod="new-0"}', values: '_x700 1+0x100'}
  - {series: 'bindproxy_binds_total{namespace="mail",bindproxy="corp",pod="corp-0",decision="upstream",result="invalid_credentials"}', values: '0+6x729 4380+120x60'}
  - {series: 'bindproxy_binds_total{namespace="mail",bindproxy="busy",pod="busy-0",decision="upstream",result="invalid_credentials"}', values: '0+120x800'}
  - {series: 'bindproxy_binds_total{namespace="mail",bindproxy="restarted",pod="restarted-0",decision="upstream",result="invalid_credentials"}', values: '0+60x740 0+60x60'}
  - {series: 'bindproxy_binds_total{namespace="mail",bindproxy="new",pod="new-0",decision="upstream",result="invalid_credentials"}', values: '_x700 0+120x100'}
  - {series: 'bindproxy_binds_total{namespace="mail",bindproxy="corp",pod="corp-0",decision="cache_rejected",result="invalid_credentials"}', values: '0+6000x800'}
  alert_rule_test:
  - {alertname: BindProxyInvalidBindsForwarded, eval_time: 24h, exp_alerts: []}
  - {alertname: BindProxyInvalidBindsForwarded, eval_time: 24h35m, exp_alerts: []}
  - alertname: BindProxyInvalidBindsForwarded
    eval_time: 25h
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp}

- name: the directory says that an account is locked; a counter that begins anew says nothing
  interval: 1m
  input_series:
  - {series: 'bindproxy_upstream_lockouts_seen_total{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '0+0x4 1+0x90'}
  - {series: 'bindproxy_upstream_lockouts_seen_total{namespace="mail",bindproxy="lab",pod="lab-0"}', values: '7+0x4 0+0x90'}
  alert_rule_test:
  - {alertname: BindProxyLockoutsSeen, eval_time: 9m, exp_alerts: []}
  - alertname: BindProxyLockoutsSeen
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: info, namespace: mail, bindproxy: corp}
  - {alertname: BindProxyLockoutsSeen, eval_time: 80m, exp_alerts: []}

- name: one pod knows that accounts are at risk, and elsewhere the proxies are in shadow mode
  interval: 1m
  input_series:
  - {series: 'bindproxy_lockout_at_risk{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '1+0x20 0+0x10'}
  - {series: 'bindproxy_lockout_at_risk{namespace="mail",bindproxy="corp",pod="corp-1"}', values: '0+0x30'}
  - {series: 'bindproxy_lockout_at_risk{namespace="mail",bindproxy="lab",pod="lab-0"}', values: '0+0x30'}
  - {series: 'bindproxy_lockout_safe{namespace="mail",bindproxy="lab",pod="lab-0"}', values: '0+0x30'}
  alert_rule_test:
  - {alertname: BindProxyLockoutNotSafe, eval_time: 14m, exp_alerts: []}
  - alertname: BindProxyLockoutNotSafe
    eval_time: 16m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp}
  - {alertname: BindProxyLockoutNotSafe, eval_time: 25m, exp_alerts: []}

- name: the directory hides a counter, and elsewhere people only mistype their names
  interval: 1m
  input_series:
  - {series: 'bindproxy_unprotected_attempts_total{namespace="mail",bindproxy="corp",pod="corp-0",reason="hidden_counter"}', values: '0+0x4 1+0x90'}
  - {series: 'bindproxy_unprotected_attempts_total{namespace="mail",bindproxy="lab",pod="lab-0",reason="unresolved_name"}', values: '0+9x95'}
  alert_rule_test:
  - {alertname: BindProxyAccountsUnprotected, eval_time: 9m, exp_alerts: []}
  - alertname: BindProxyAccountsUnprotected
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp, reason: hidden_counter}
  - {alertname: BindProxyAccountsUnprotected, eval_time: 80m, exp_alerts: []}

- name: guesses would have locked an account; elsewhere the cache prevents lockouts by an old password
  interval: 1m
  input_series:
  - {series: 'bindproxy_guessing_lockouts_prevented_total{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '0+0x4 1+0x90'}
  - {series: 'bindproxy_guessing_lockouts_prevented_total{namespace="mail",bindproxy="lab",pod="lab-0"}', values: '0+0x95'}
  - {series: 'bindproxy_lockouts_prevented_total{namespace="mail",bindproxy="lab",pod="lab-0"}', values: '0+1x95'}
  alert_rule_test:
  - {alertname: BindProxyPasswordGuessing, eval_time: 4m, exp_alerts: []}
  - alertname: BindProxyPasswordGuessing
    eval_time: 7m
    exp_alerts:
    - exp_labels: {severity: info, namespace: mail, bindproxy: corp}
  - {alertname: BindProxyPasswordGuessing, eval_time: 80m, exp_alerts: []}

- name: a single bind of a stopped source; elsewhere passwords are only held back, and a pod restarts
  interval: 1m
  input_series:
  - {series: 'bindproxy_binds_total{namespace="mail",bindproxy="corp",pod="corp-0",decision="source_stopped",result="invalid_credentials"}', values: '0+0x4 1+0x90'}
  - {series: 'bindproxy_binds_total{namespace="mail",bindproxy="corp",pod="corp-1",decision="source_stopped",result="invalid_credentials"}', values: '0+0x95'}
  - {series: 'bindproxy_binds_total{namespace="mail",bindproxy="lab",pod="lab-0",decision="source_stopped",result="invalid_credentials"}', values: '3+0x4 0+0x90'}
  - {series: 'bindproxy_binds_total{namespace="mail",bindproxy="lab",pod="lab-0",decision="lockout_refused",result="invalid_credentials"}', values: '0+9x95'}
  alert_rule_test:
  - {alertname: BindProxySourceStopped, eval_time: 4m, exp_alerts: []}
  - alertname: BindProxySourceStopped
    eval_time: 7m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp}
  - {alertname: BindProxySourceStopped, eval_time: 80m, exp_alerts: []}

- name: a sprayed password is right once; elsewhere the spray finds nothing, and a pod restarts
  interval: 1m
  input_series:
  - {series: 'bindproxy_spray_hits_total{namespace="mail",bindproxy="corp",pod="corp-0"}', values: '0+0x4 1+0x90'}
  - {series: 'bindproxy_spray_hits_total{namespace="mail",bindproxy="lab",pod="lab-0"}', values: '3+0x4 0+0x90'}
  - {series: 'bindproxy_sprayed_passwords{namespace="mail",bindproxy="lab",pod="lab-0"}', values: '0+1x95'}
  alert_rule_test:
  - {alertname: BindProxySprayedPasswordAccepted, eval_time: 4m, exp_alerts: []}
  - alertname: BindProxySprayedPasswordAccepted
    eval_time: 7m
    exp_alerts:
    - exp_labels: {severity: critical, namespace: mail, bindproxy: corp}
  - {alertname: BindProxySprayedPasswordAccepted, eval_time: 80m, exp_alerts: []}

- name: the output for audit events fails for a while
  interval: 1m
  input_series:
  - {series: 'bindproxy_audit_events_total{namespace="mail",bindproxy="corp",pod="corp-0",result="dropped"}', values: '0+0x4 0+2x10 20+0x40'}
  - {series: 'bindproxy_audit_events_total{namespace="mail",bindproxy="corp",pod="corp-0",result="written"}', values: '0+9x60'}
  alert_rule_test:
  - {alertname: BindProxyAuditEventsLost, eval_time: 8m, exp_alerts: []}
  - alertname: BindProxyAuditEventsLost
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp}
  - {alertname: BindProxyAuditEventsLost, eval_time: 40m, exp_alerts: []}

- name: in shadow mode, one right password would have been refused, and elsewhere only wrong ones
  interval: 1m
  input_series:
  - {series: 'bindproxy_shadow_binds_total{namespace="mail",bindproxy="corp",pod="corp-0",would="refuse",result="success"}', values: '0+0x4 1+0x90'}
  - {series: 'bindproxy_shadow_binds_total{namespace="mail",bindproxy="lab",pod="lab-0",would="refuse",result="invalid_credentials"}', values: '0+9x95'}
  - {series: 'bindproxy_shadow_binds_total{namespace="mail",bindproxy="lab",pod="lab-0",would="forward",result="success"}', values: '0+9x95'}
  alert_rule_test:
  - {alertname: BindProxyRightPasswordInShadow, eval_time: 4m, exp_alerts: []}
  - alertname: BindProxyRightPasswordInShadow
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: mail, bindproxy: corp}
