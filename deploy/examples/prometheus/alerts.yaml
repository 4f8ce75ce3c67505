# Alerts for proxies outside Kubernetes. Add this file to rule_files in prometheus.yml. If your job_name is not
# bindproxy, change the job label below. If one job scrapes several clusters, give the targets of each cluster their own
# value of the label `bindproxy`.
#
# In the repository, this file is generated from charts/bindproxy-operator/files/proxy-alerts.yaml.
groups:
- name: bindproxy
  rules:
  - alert: BindproxyDown
    expr: |-
      (up{job="bindproxy"}) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} is not responding"
      description: "First: run `systemctl status bindproxy` and `journalctl -u bindproxy` on that host."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyDown.md
  - alert: BindproxyRestarting
    expr: |-
      max by (job, instance) (changes(process_start_time_seconds{job="bindproxy"}[30m])) > 2
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} keeps restarting"
      description: "First: run `journalctl -u bindproxy` to find out why the proxy exited."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyRestarting.md
  - alert: BindproxyPanic
    expr: |-
      (increase(bindproxy_panics_total[1h])) > 0
    labels: {severity: warning}
    annotations:
      summary: "A bug closed a client connection in {{ $labels.instance }}"
      description: "First: save the log (`journalctl -u bindproxy | grep -A20 panicked`) and file a bug report."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyPanic.md
  - alert: BindproxyNoUpstream
    expr: |-
      max by (job, instance) (bindproxy_upstream_up) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} cannot reach any directory server"
      description: "First: run `bindproxy check --connect`, which explains what to change."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyAllUpstreamsDown.md
  - alert: BindproxyUpstreamDown
    expr: |-
      (bindproxy_upstream_up) < 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Directory server {{ $labels.upstream }} of {{ $labels.instance }} is down"
      description: "First: run `bindproxy status`, which shows the last error of each server."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamDown.md
  - alert: BindproxyEndpointsDown
    expr: |-
      max by (job, instance, upstream) (
        bindproxy_upstream_endpoints{state="down"} > 0
        and on (job, instance, upstream) bindproxy_upstream_up == 1
      )
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "Some servers of upstream {{ $labels.upstream }} in {{ $labels.instance }} are down"
      description: "First: search the proxy's log for \"upstream is down\"."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyEndpointsDown.md
  - alert: BindproxyUpstreamSick
    expr: |-
      (bindproxy_upstream_sick) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Directory server {{ $labels.upstream }} of {{ $labels.instance }} is degraded"
      description: "First: run `bindproxy check --connect`, which explains what to change."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamSick.md
  - alert: BindproxyUpstreamDistrusted
    expr: |-
      (bindproxy_upstream_distrusted) == 1
    labels: {severity: warning}
    annotations:
      summary: "Directory server {{ $labels.upstream }} is rejecting known-good passwords"
      description: "First: check its password backend, such as saslauthd."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamDistrusted.md
  - alert: BindproxyUpstreamCertificateEnds
    expr: |-
      (bindproxy_upstream_certificate_not_after_timestamp_seconds - time()) < 7 * 86400
      and (bindproxy_upstream_certificate_not_after_timestamp_seconds - time()) >= 86400
    labels: {severity: warning}
    annotations:
      summary: "The certificate of directory server {{ $labels.upstream }} expires in {{ $value | humanizeDuration }}"
      description: "First: renew the certificate on the directory server."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamCertificateExpiring.md
  - alert: BindproxyUpstreamCertificateEnds
    expr: |-
      (bindproxy_upstream_certificate_not_after_timestamp_seconds - time()) < 86400
    labels: {severity: critical}
    annotations:
      summary: "The certificate of directory server {{ $labels.upstream }} expires within a day or has expired"
      description: "First: renew the certificate on the directory server immediately."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamCertificateExpiring.md
  - alert: BindproxyUpstreamSlow
    expr: |-
      histogram_quantile(0.99,
        sum by (job, instance, upstream, le) (rate(bindproxy_upstream_request_duration_seconds_bucket{op="bind"}[5m]))
      ) > 2
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Directory server {{ $labels.upstream }} of {{ $labels.instance }} is slow"
      description: "First: check the load on the directory server."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamSlow.md
  - alert: BindproxyFailoverFlapping
    expr: |-
      max by (job, instance, upstream) (changes(bindproxy_upstream_up[30m])) > 3
      or
      sum by (job, instance, upstream) (
        label_replace(increase(bindproxy_upstream_failovers_total[5m]), "upstream", "$1", "from", "(.+)")
      ) > 6
      and on (job, instance, upstream) max by (job, instance, upstream) (bindproxy_upstream_up) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Directory server {{ $labels.upstream }} of {{ $labels.instance }} is unstable"
      description: "First: check which reason is increasing in bindproxy_upstream_connect_failures_total{upstream=\"{{ $labels.upstream }}\"}."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyFailoverFlapping.md
  - alert: BindproxySharingRefusesClients
    expr: |-
      sum by (job, instance) (
        increase(bindproxy_shared_refused_total[15m]) + increase(bindproxy_shared_backlog_closed_total[15m])
      ) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} cannot serve some requests over shared connections"
      description: "First: search the proxy's log for \"cannot share\" to find the client and the cause."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxySharingRefusesClients.md
  - alert: BindproxyPoolExhausted
    expr: |-
      (increase(bindproxy_upstream_queue_timeouts_total[10m])) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has run out of directory connections"
      description: "First: increase upstreamPolicy.maxConnections, if the directory server can accept more connections."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyUpstreamQueueTimeouts.md
  - alert: BindproxyInvalidCredentialStorm
    expr: |-
      sum by (job, instance) (rate(bindproxy_lockout_attempts_prevented_total[5m])) > 5
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "Clients of {{ $labels.instance }} keep sending incorrect passwords"
      description: "First: list the devices with `bindproxy offenders`."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyInvalidCredentialStorm.md
  - alert: BindproxyInvalidBindsForwarded
    expr: |-
      sum by (job, instance) (rate(bindproxy_binds_total{decision="upstream",result="invalid_credentials"}[15m])) > 0.2
      and
      sum by (job, instance) (rate(bindproxy_binds_total{decision="upstream",result="invalid_credentials"}[15m]))
        > 3 * sum by (job, instance) (rate(bindproxy_binds_total{decision="upstream",result="invalid_credentials"}[1d]))
      and on (job, instance) group by (job, instance) (bindproxy_build_info offset 1d)
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} is forwarding an unusual number of incorrect passwords"
      description: "First: find the client addresses in the logs of the directory server and the proxy."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyInvalidBindsForwarded.md
  - alert: BindproxyLockouts
    expr: |-
      (increase(bindproxy_upstream_lockouts_seen_total[1h])) > 0
    labels: {severity: info}
    annotations:
      summary: "Locked accounts are trying to log in through {{ $labels.instance }}"
      description: "First: check that cache.ttlSeconds is longer than the time for which the directory counts a failed login, and that all clients use the proxy."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyLockoutsSeen.md
  - alert: BindproxyLockoutNotSafe
    expr: |-
      (bindproxy_lockout_at_risk) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "An old password can lock accounts that use {{ $labels.instance }}"
      description: "First: run `bindproxy check --connect`, which explains what to change."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyLockoutNotSafe.md
  - alert: BindproxyAccountsUnprotected
    expr: |-
      (increase(bindproxy_unprotected_attempts_total{reason!="unresolved_name"}[1h])) > 0
    labels: {severity: warning}
    annotations:
      summary: "Password guessing can lock accounts that use {{ $labels.instance }}"
      description: "First: run `bindproxy check --connect`, which explains what to change."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyAccountsUnprotected.md
  - alert: BindproxyPasswordGuessing
    expr: |-
      sum by (job, instance) (increase(bindproxy_guessing_lockouts_prevented_total[1h])) > 0
    for: 1m
    labels: {severity: info}
    annotations:
      summary: "Passwords are being guessed through {{ $labels.instance }}"
      description: "First: run `bindproxy offenders`, and look for rows with many passwords."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyPasswordGuessing.md
  - alert: BindproxySourceStopped
    expr: |-
      (increase(bindproxy_binds_total{decision="source_stopped"}[1h])) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has blocked a source of password guesses"
      description: "First: search the proxy's log for \"too many passwords were tried\", and run `bindproxy explain` with the name in that line."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxySourceStopped.md
  - alert: BindproxySprayedPasswordAccepted
    expr: |-
      sum by (job, instance) (increase(bindproxy_spray_hits_total[1h])) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "A login with a sprayed password succeeded through {{ $labels.instance }}"
      description: "First: run `bindproxy sprays`, and change the passwords of the accounts that it lists."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxySprayedPasswordAccepted.md
  - alert: BindproxyAuditEventsLost
    expr: |-
      (increase(bindproxy_audit_events_total{result="dropped"}[10m])) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} is dropping audit events"
      description: "First: search the proxy's log for the warning \"audit events are lost\"."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyAuditEventsLost.md
  - alert: BindproxyRightPasswordInShadow
    expr: |-
      sum by (job, instance) (increase(bindproxy_shadow_binds_total{would="refuse",result="success"}[1d])) > 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "In shadow mode, {{ $labels.instance }} would have rejected a correct password"
      description: "First: configure directory, so that the proxy can detect password changes."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyRightPasswordInShadow.md
  - alert: BindproxyClusterPartition
    expr: |-
      bindproxy_cluster_peers{state="alive"} + 1
        < on (job, bindproxy) group_left ()
          count by (job, bindproxy) (bindproxy_draining == 0 and on (job, instance) bindproxy_cluster_joined == 1)
      and on (job, instance) bindproxy_cluster_joined == 1
      and on (job, instance) bindproxy_draining == 0
      unless on (job, instance)
        (bindproxy_cluster_peers{state="alive"} > 0) >= on (job, instance) bindproxy_cluster_discovered_peers
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} is not connected to all other cluster members"
      description: "First: run `bindproxy status` on each host, and check that port 7946 is open between the members."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyClusterPartition.md
  - alert: BindproxyClusterRejected
    expr: |-
      sum by (job, instance, reason) (increase(bindproxy_cluster_rejected_total{reason!~"limit|timeout"}[5m])) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} is rejecting connections on the cluster port"
      description: "First: find the remote address in the proxy's log, and look up the reason in the runbook."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyClusterRejected.md
  - alert: BindproxyCacheFull
    expr: |-
      max by (job, instance) (bindproxy_cache_entries)
        / max by (job, instance) (bindproxy_cache_capacity_entries > 0) > 0.9
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The cache of {{ $labels.instance }} is nearly full"
      description: "First: check whether an attacker is guessing passwords (see BindproxyInvalidBindsForwarded). If not, increase cache.maxEntries."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyCacheFull.md
  - alert: BindproxyNameTableFull
    expr: |-
      (bindproxy_cache_names_fill_ratio) > 0.9
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The name table of {{ $labels.instance }} is nearly full"
      description: "First: increase cache.maxEntries to twice the number of names that log in."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyNameTableFull.md
  - alert: BindproxyConfigRefused
    expr: |-
      (bindproxy_config_last_reload_successful) == 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has rejected a configuration change"
      description: "First: run `bindproxy reload`, which shows the reason."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyConfigRejected.md
  - alert: BindproxyCertificateEnds
    expr: |-
      (bindproxy_certificate_not_after_timestamp_seconds - time()) < 7 * 86400
      and (bindproxy_certificate_not_after_timestamp_seconds - time()) >= 86400
    labels: {severity: warning}
    annotations:
      summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
      description: "First: replace the file of the certificate with the role {{ $labels.role }}. No restart is needed."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyCertificateExpiring.md
  - alert: BindproxyCertificateEnds
    expr: |-
      (bindproxy_certificate_not_after_timestamp_seconds - time()) < 86400
    labels: {severity: critical}
    annotations:
      summary: "A certificate of {{ $labels.instance }} expires within a day or has expired"
      description: "First: replace the file of the certificate with the role {{ $labels.role }}. No restart is needed."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyCertificateExpiring.md
  - alert: BindproxyConnectionsNearLimit
    expr: |-
      sum by (job, instance) (bindproxy_connections_active)
        / max by (job, instance) (bindproxy_connections_limit > 0) > 0.8
      or
      max by (job, instance) (process_open_fds{job="bindproxy"})
        / max by (job, instance) (process_max_fds{job="bindproxy"} > 0) > 0.8
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has nearly reached its connection limit"
      description: "First: run `bindproxy status` to see which listener has the connections."
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyConnectionsNearLimit.md
  - alert: BindproxyStateFileNotWritten
    expr: bindproxy_state_file_write_failing == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.instance }} cannot write its state file, so a restart would lose recent password history'
      description: 'First: run `bindproxy status` to see the cause.'
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyStateFileNotWritten.md
  - alert: BindproxyClusterMemberProblem
    expr: max by (job, bindproxy, member, problem) (bindproxy_cluster_member_problem) == 1
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: 'The cluster member {{ $labels.member }} is {{ $labels.problem }}'
      description: 'First: run `bindproxy status` on another member to see the cause.'
      runbook_url: https://github.com/bindproxy/bindproxy/blob/main/docs/runbooks/BindProxyClusterMemberProblem.md
