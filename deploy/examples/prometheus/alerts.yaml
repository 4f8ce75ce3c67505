# Alerts for proxies outside Kubernetes, as one of Prometheus's rule_files. Devices with old passwords need none, because
# the proxy handles them: look at `bindproxy offenders` from time to time.
groups:
- name: bindproxy
  rules:
  - alert: BindproxyDown                  # write your job_name here, if it is another
    expr: up{job="bindproxy"} == 0
    for: 1m
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyDown.md
  - alert: BindproxyNoUpstream            # nobody can log in
    expr: max by (instance) (bindproxy_upstream_up) == 0
    for: 1m
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyAllUpstreamsDown.md
  - alert: BindproxyUpstreamDown          # one of several is down
    expr: bindproxy_upstream_up == 0
    for: 10m
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamDown.md
  - alert: BindproxyUpstreamSick          # it answers, but cannot log people in
    expr: bindproxy_upstream_sick == 1
    for: 10m
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamSick.md
  - alert: BindproxyUpstreamCertificateEnds
    expr: bindproxy_upstream_certificate_not_after_timestamp_seconds - time() < 7 * 86400
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamCertificateExpiring.md
  - alert: BindproxyUpstreamDistrusted   # right passwords are refused, for example because saslauthd is down
    expr: bindproxy_upstream_distrusted == 1
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamDistrusted.md
  - alert: BindproxyPoolExhausted         # clients were answered busy
    expr: increase(bindproxy_upstream_queue_timeouts_total[10m]) > 0
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamQueueTimeouts.md
  - alert: BindproxyLockouts              # accounts are still locked: ttlSeconds may be too short
    expr: increase(bindproxy_upstream_lockouts_seen_total[1h]) > 0
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyLockoutsSeen.md
  - alert: BindproxyLockoutNotSafe        # an old password can lock an account: run `bindproxy check --connect`
    expr: bindproxy_lockout_at_risk == 1  # 0 in shadow mode, and where no lockout policy is known
    for: 15m
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyLockoutNotSafe.md
  - alert: BindproxyAccountsUnprotected   # the soft lockout cannot see enough: run `bindproxy check --connect`
    expr: increase(bindproxy_unprotected_attempts_total{reason!="unresolved_name"}[1h]) > 0
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyAccountsUnprotected.md
  - alert: BindproxySourceStopped         # too many guesses for an account: the log names it, for `bindproxy explain`
    expr: increase(bindproxy_binds_total{decision="source_stopped"}[1h]) > 0
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxySourceStopped.md
  - alert: BindproxyNameTableFull         # good passwords will be forgotten: raise cache.maxEntries
    expr: bindproxy_cache_names_fill_ratio > 0.9
    for: 15m
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyNameTableFull.md
  - alert: BindproxyAuditEventsLost       # `bindproxy status` says why
    expr: increase(bindproxy_audit_events_total{result="dropped"}[10m]) > 0
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyAuditEventsLost.md
  - alert: BindproxyStateFileNotWritten   # a restart would lose what was learned: `bindproxy status` says why
    expr: bindproxy_state_file_write_failing == 1
    for: 5m
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyStateFileNotWritten.md
  - alert: BindproxyConfigRefused         # a changed configuration was rejected
    expr: bindproxy_config_last_reload_successful == 0
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyConfigRejected.md
  - alert: BindproxyCertificateEnds
    expr: bindproxy_certificate_not_after_timestamp_seconds - time() < 7 * 86400
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyCertificateExpiring.md
  - alert: BindproxyPanic                 # a bug that ended one session
    expr: increase(bindproxy_panics_total[1h]) > 0
    annotations:
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyPanic.md
