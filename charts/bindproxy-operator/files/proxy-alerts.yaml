# Alerts for the proxies, used by the chart (for all BindProxies) and by the operator (for a single one).
#
# $selector is replaced by label matchers such as namespace="mail",bindproxy="corp", or removed. $runbookBaseURL is replaced by the address of docs/runbooks.
# Prometheus must add the labels namespace, pod and bindproxy. Metrics of kube-state-metrics are optional and have no $selector.
# For each alert, tests/tests/alerts/cases needs a case in which it fires and one in which it does not.
#
# The alerts for hosts (deploy/examples/prometheus/alerts.yaml) are derived from this file by tests/tests/alerts/for_hosts.rs. That file explains the
# comments that start with "hosts", which adapt an alert. Only a comment that starts with "kubernetes-only" omits one.
groups:
- name: bindproxy-availability
  rules:
  - alert: BindProxyDown
    # hosts.for: 1m
    # hosts.per: series
    # hosts.first: run `systemctl status bindproxy` and `journalctl -u bindproxy` on that host.
    # By pod and not by address, so that the alert continues if the pod gets another address.
    expr: max by (namespace, bindproxy, pod) (up{bindproxy!="",$selector}) == 0
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.pod }} is not responding'
      description: >-
        Prometheus has been unable to scrape {{ $labels.pod }} for 5 minutes. Logins go to the other pods, if there are any. First: run `kubectl -n
        {{ $labels.namespace }} describe pod {{ $labels.pod }}`, and read the log of the previous container.
      runbook_url: $runbookBaseURL/BindProxyDown.md

  - alert: BindProxyNoReadyPods
    # kubernetes-only: On hosts, BindproxyDown reports each proxy.
    # Either no existing pod answers, or the StatefulSet should have pods but none is ready. After scaling to 0 neither is true.
    expr: |-
      sum by (namespace, bindproxy) (up{bindproxy!="",$selector}) == 0
      or
      max by (namespace, bindproxy) (
        label_replace(kube_statefulset_status_replicas_ready{}, "bindproxy", "$1", "statefulset", "(.+)") == 0
        and on (namespace, bindproxy) label_replace(kube_statefulset_replicas{}, "bindproxy", "$1", "statefulset", "(.+)") > 0
        and on (namespace, bindproxy) group by (namespace, bindproxy) (last_over_time(bindproxy_build_info{$selector}[1d]))
      )
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: Users cannot log in through {{ $labels.namespace }}/{{ $labels.bindproxy }}
      description: >-
        No pod of {{ $labels.bindproxy }} is ready, so all logins through it fail. First: run `kubectl -n {{ $labels.namespace }} describe bp
        {{ $labels.bindproxy }}`, and check the Available condition.
      runbook_url: $runbookBaseURL/BindProxyNoReadyPods.md

  - alert: BindProxyReplicasMismatch
    # kubernetes-only: Hosts have no desired number of replicas.
    expr: |-
      max by (namespace, bindproxy) (
        label_replace(
          kube_statefulset_replicas{} - on (namespace, statefulset) kube_statefulset_status_replicas_ready{} > 0,
          "bindproxy", "$1", "statefulset", "(.+)"
        )
        and on (namespace, bindproxy) group by (namespace, bindproxy) (last_over_time(bindproxy_build_info{$selector}[1d]))
      )
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.bindproxy }} is missing {{ $value }} pods'
      description: >-
        {{ $value }} pods of {{ $labels.bindproxy }} have not been ready for 15 minutes. The remaining pods serve all clients. First: run `kubectl -n
        {{ $labels.namespace }} describe bp {{ $labels.bindproxy }}`, and check the Progressing and ConfigApplied conditions.
      runbook_url: $runbookBaseURL/BindProxyReplicasMismatch.md

  - alert: BindProxyRestarting
    # hosts.first: run `journalctl -u bindproxy` to find out why the proxy exited.
    # A restarted container keeps the pod's address, but a replaced pod does not. So rollouts do not count.
    expr: max by (namespace, bindproxy, pod) (changes(process_start_time_seconds{bindproxy!="",$selector}[30m])) > 2
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.pod }} keeps restarting'
      description: >-
        The proxy in {{ $labels.pod }} has restarted {{ $value }} times in 30 minutes. Its clients lose their connections each time. First: run `kubectl -n
        {{ $labels.namespace }} logs --previous {{ $labels.pod }} -c bindproxy`.
      runbook_url: $runbookBaseURL/BindProxyRestarting.md

  - alert: BindProxyPanic
    # hosts.for: 0s
    # hosts.per: series
    # hosts.first: save the log (`journalctl -u bindproxy | grep -A20 panicked`) and file a bug report.
    expr: sum by (namespace, bindproxy, pod) (increase(bindproxy_panics_total{$selector}[1h])) > 0
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: A bug closed a client connection in {{ $labels.namespace }}/{{ $labels.pod }}
      description: >-
        The proxy in {{ $labels.pod }} encountered a bug that closed one client's connection. Other clients are not affected. First: save the log (`kubectl -n
        {{ $labels.namespace }} logs {{ $labels.pod }} -c bindproxy | grep panic`) and file a bug report.
      runbook_url: $runbookBaseURL/BindProxyPanic.md

- name: bindproxy-upstreams
  rules:
  - alert: BindProxyAllUpstreamsDown
    # hosts.name: BindproxyNoUpstream
    # hosts.first: run `bindproxy check --connect`, which explains what to change.
    expr: max by (namespace, bindproxy) (bindproxy_upstream_up{$selector}) == 0
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.bindproxy }} cannot reach any directory server'
      description: >-
        No pod of {{ $labels.bindproxy }} can reach a directory server, so all logins fail, and by default the LDAP ports are closed. First: run `kubectl -n
        {{ $labels.namespace }} describe bp {{ $labels.bindproxy }}`, and check the UpstreamsHealthy condition.
      runbook_url: $runbookBaseURL/BindProxyAllUpstreamsDown.md

  - alert: BindProxyPodWithoutUpstream
    # kubernetes-only: On hosts, BindproxyNoUpstream reports each proxy.
    # A pod without a directory server stays ready, so only its own clients fail. The operator's member serves no clients.
    expr: |-
      max by (namespace, bindproxy, pod) (bindproxy_upstream_up{$selector}) == 0
      unless on (namespace, bindproxy) max by (namespace, bindproxy) (bindproxy_upstream_up{$selector}) == 0
      unless on (namespace, bindproxy, pod) label_replace(
        group by (namespace, bindproxy) (bindproxy_upstream_up{$selector}), "pod", "$1-member-0", "bindproxy", "(.+)"
      )
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.pod }} cannot reach any directory server, but other pods can'
      description: >-
        Logins at {{ $labels.pod }} fail, and by default its LDAP ports are closed. The other pods are working. First: run `kubectl -n {{ $labels.namespace }} get pod
        {{ $labels.pod }} -o wide`, and check the node's network and your network policies.
      runbook_url: $runbookBaseURL/BindProxyPodWithoutUpstream.md

  - alert: BindProxyUpstreamDown
    # hosts.per: series
    # hosts.first: run `bindproxy status`, which shows the last error of each server.
    expr: avg by (namespace, bindproxy, upstream) (bindproxy_upstream_up{$selector}) < 1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: Directory server {{ $labels.upstream }} of {{ $labels.namespace }}/{{ $labels.bindproxy }} is down
      description: >-
        Only {{ $value | humanizePercentage }} of the pods can reach the directory server {{ $labels.upstream }}. The remaining pods use the other servers, if
        there are any. First: run `kubectl -n {{ $labels.namespace }} get bp {{ $labels.bindproxy }} -o yaml`, and check status.upstreams.
      runbook_url: $runbookBaseURL/BindProxyUpstreamDown.md

  - alert: BindProxyEndpointsDown
    # If all endpoints are down, BindProxyUpstreamDown fires instead.
    expr: |-
      max by (namespace, bindproxy, upstream) (
        bindproxy_upstream_endpoints{state="down",$selector} > 0
        and on (namespace, bindproxy, pod, upstream) bindproxy_upstream_up{$selector} == 1
      )
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: Some servers of upstream {{ $labels.upstream }} in {{ $labels.namespace }}/{{ $labels.bindproxy }} are down
      description: >-
        A pod cannot reach {{ $value }} of the servers that DNS lists for {{ $labels.upstream }}, and is using the remaining ones. First: search the pods' logs
        for "upstream is down".
      runbook_url: $runbookBaseURL/BindProxyEndpointsDown.md

  - alert: BindProxyUpstreamSick
    # hosts.per: series
    # hosts.first: run `bindproxy check --connect`, which explains what to change.
    expr: max by (namespace, bindproxy, upstream, reason) (bindproxy_upstream_sick{$selector}) == 1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: Directory server {{ $labels.upstream }} of {{ $labels.namespace }}/{{ $labels.bindproxy }} is degraded
      description: >-
        The directory server {{ $labels.upstream }} responds, but cannot authenticate users ({{ $labels.reason }}). The pods prefer the other servers, if there
        are any. First: run `kubectl -n {{ $labels.namespace }} describe bp {{ $labels.bindproxy }}`, and check the UpstreamsHealthy condition.
      runbook_url: $runbookBaseURL/BindProxyUpstreamSick.md

  - alert: BindProxyUpstreamDistrusted
    # hosts.for: 0s
    # hosts.per: series
    # Each pod judges by its own clients, so one pod is enough.
    expr: max by (namespace, bindproxy, upstream) (bindproxy_upstream_distrusted{$selector}) == 1
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: Directory server {{ $labels.upstream }} is rejecting known-good passwords
      description: >-
        The directory server {{ $labels.upstream }} of {{ $labels.namespace }}/{{ $labels.bindproxy }} is rejecting the passwords of many accounts at once.
        Unless all of these passwords were changed, users cannot log in through this server. First: check its password backend, such as saslauthd.
      runbook_url: $runbookBaseURL/BindProxyUpstreamDistrusted.md

  - alert: BindProxyUpstreamCertificateExpiring
    # hosts.name: BindproxyUpstreamCertificateEnds
    # hosts.for: 0s
    # hosts.per: series
    expr: |-
      min by (namespace, bindproxy, upstream) (bindproxy_upstream_certificate_not_after_timestamp_seconds{$selector} - time()) < 7 * 86400
      and min by (namespace, bindproxy, upstream) (bindproxy_upstream_certificate_not_after_timestamp_seconds{$selector} - time()) >= 86400
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: The certificate of directory server {{ $labels.upstream }} expires in {{ $value | humanizeDuration }}
      description: >-
        {{ $labels.namespace }}/{{ $labels.bindproxy }} will stop using {{ $labels.upstream }} when its certificate expires. First: renew the certificate on the
        directory server.
      runbook_url: $runbookBaseURL/BindProxyUpstreamCertificateExpiring.md

  - alert: BindProxyUpstreamCertificateExpiring
    # hosts.name: BindproxyUpstreamCertificateEnds
    # hosts.for: 0s
    # hosts.per: series
    expr: min by (namespace, bindproxy, upstream) (bindproxy_upstream_certificate_not_after_timestamp_seconds{$selector} - time()) < 86400
    for: 15m
    labels:
      severity: critical
    annotations:
      summary: The certificate of directory server {{ $labels.upstream }} expires within a day or has expired
      description: >-
        {{ $labels.namespace }}/{{ $labels.bindproxy }} cannot use {{ $labels.upstream }} after its certificate expires. First: renew the certificate on the
        directory server immediately.
      runbook_url: $runbookBaseURL/BindProxyUpstreamCertificateExpiring.md

  - alert: BindProxyUpstreamSlow
    # Only binds, because searches can legitimately take long.
    expr: |-
      histogram_quantile(0.99,
        sum by (namespace, bindproxy, upstream, le) (rate(bindproxy_upstream_request_duration_seconds_bucket{op="bind",$selector}[5m]))
      ) > 2
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: Directory server {{ $labels.upstream }} of {{ $labels.namespace }}/{{ $labels.bindproxy }} is slow
      description: >-
        The slowest 1% of binds to {{ $labels.upstream }} take {{ $value | humanizeDuration }} or longer. Clients that time out and retry add more load. First:
        check the load on the directory server.
      runbook_url: $runbookBaseURL/BindProxyUpstreamSlow.md

  - alert: BindProxyFailoverFlapping
    # Either the state of the server keeps changing, or logins fail over although its health checks succeed. A normal outage does neither: it is a single
    # change, and failovers end when the health checks notice it.
    expr: |-
      max by (namespace, bindproxy, upstream) (changes(bindproxy_upstream_up{$selector}[30m])) > 3
      or
      sum by (namespace, bindproxy, upstream) (
        label_replace(increase(bindproxy_upstream_failovers_total{$selector}[5m]), "upstream", "$1", "from", "(.+)")
      ) > 6
      and on (namespace, bindproxy, upstream) max by (namespace, bindproxy, upstream) (bindproxy_upstream_up{$selector}) == 1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: Directory server {{ $labels.upstream }} of {{ $labels.namespace }}/{{ $labels.bindproxy }} is unstable
      description: >-
        Logins keep failing over from {{ $labels.upstream }} to the next directory server. Each failover takes up to connectTimeoutSeconds. First: check which
        reason is increasing in bindproxy_upstream_connect_failures_total{upstream="{{ $labels.upstream }}"}.
      runbook_url: $runbookBaseURL/BindProxyFailoverFlapping.md

  - alert: BindProxySharingRefusesClients
    expr: >-
      sum by (namespace, bindproxy) (
        increase(bindproxy_shared_refused_total{$selector}[15m]) + increase(bindproxy_shared_backlog_closed_total{$selector}[15m])
      ) > 0
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.bindproxy }} cannot serve some requests over shared connections'
      description: >-
        Clients are being disconnected, because they need a dedicated connection or read their results too slowly. First: search the pods' logs
        for "cannot share" to find the client and the cause.
      runbook_url: $runbookBaseURL/BindProxySharingRefusesClients.md

  - alert: BindProxyUpstreamQueueTimeouts
    # hosts.name: BindproxyPoolExhausted
    # hosts.for: 0s
    # hosts.per: series
    # hosts.first: increase upstreamPolicy.maxConnections, if the directory server can accept more connections.
    expr: sum by (namespace, bindproxy) (increase(bindproxy_upstream_queue_timeouts_total{$selector}[10m])) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.bindproxy }} has run out of directory connections'
      description: >-
        In the last 10 minutes, {{ $value | humanize }} requests failed because no connection to a directory server was free. First: increase
        spec.upstreamPolicy.maxConnectionsPerPod or spec.replicas, if the directory server can accept more connections.
      runbook_url: $runbookBaseURL/BindProxyUpstreamQueueTimeouts.md

- name: bindproxy-binds
  rules:
  - alert: BindProxyInvalidCredentialStorm
    expr: sum by (namespace, bindproxy) (rate(bindproxy_lockout_attempts_prevented_total{$selector}[5m])) > 5
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: Clients of {{ $labels.namespace }}/{{ $labels.bindproxy }} keep sending incorrect passwords
      description: >-
        For 15 minutes, the proxies have been rejecting {{ $value | humanize }} binds per second from their cache. These binds do not reach the directory, so
        they cannot lock an account. First: list the devices with `kubectl bindproxy offenders -n {{ $labels.namespace }} --proxy
        {{ $labels.bindproxy }}`.
      runbook_url: $runbookBaseURL/BindProxyInvalidCredentialStorm.md

  - alert: BindProxyInvalidBindsForwarded
    # Only after a full day of data, because before that the daily average is too low.
    expr: |-
      sum by (namespace, bindproxy) (rate(bindproxy_binds_total{decision="upstream",result="invalid_credentials",$selector}[15m])) > 0.2
      and
      sum by (namespace, bindproxy) (rate(bindproxy_binds_total{decision="upstream",result="invalid_credentials",$selector}[15m]))
        > 3 * sum by (namespace, bindproxy) (rate(bindproxy_binds_total{decision="upstream",result="invalid_credentials",$selector}[1d]))
      and on (namespace, bindproxy) group by (namespace, bindproxy) (bindproxy_build_info{$selector} offset 1d)
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.bindproxy }} is forwarding an unusual number of incorrect passwords'
      description: >-
        {{ $value | humanize }} incorrect passwords per second are reaching the directory, which is more than three times the average of the last day. An
        attacker may be guessing passwords, and accounts may be locked. First: find the client addresses in the logs of the directory server and the proxy.
      runbook_url: $runbookBaseURL/BindProxyInvalidBindsForwarded.md

  - alert: BindProxyLockoutsSeen
    # hosts.name: BindproxyLockouts
    # hosts.for: 0s
    # hosts.per: series
    expr: sum by (namespace, bindproxy) (increase(bindproxy_upstream_lockouts_seen_total{$selector}[1h])) > 0
    for: 5m
    labels:
      severity: info
    annotations:
      summary: Locked accounts are trying to log in through {{ $labels.namespace }}/{{ $labels.bindproxy }}
      description: >-
        In the last hour, the directory rejected {{ $value | humanize }} binds because the account was locked. First: check that spec.cache.ttlSeconds is longer
        than the time for which the directory counts a failed login, and that all clients use the proxy.
      runbook_url: $runbookBaseURL/BindProxyLockoutsSeen.md

  - alert: BindProxyLockoutNotSafe
    # hosts.per: series
    # hosts.first: run `bindproxy check --connect`, which explains what to change.
    # The gauge is 0 in shadow mode, and where no lockout policy is known.
    expr: max by (namespace, bindproxy) (bindproxy_lockout_at_risk{$selector}) == 1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: An old password can lock accounts that use {{ $labels.namespace }}/{{ $labels.bindproxy }}
      description: >-
        The proxies are in Enforce mode, but they cannot prevent all lockouts under the directory's lockout policy. First: check the LockoutSafe condition,
        which explains what to change.
      runbook_url: $runbookBaseURL/BindProxyLockoutNotSafe.md

  - alert: BindProxyAccountsUnprotected
    # hosts.for: 0s
    # hosts.per: series
    # hosts.first: run `bindproxy check --connect`, which explains what to change.
    expr: sum by (namespace, bindproxy, reason) (increase(bindproxy_unprotected_attempts_total{reason!="unresolved_name",$selector}[1h])) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: Password guessing can lock accounts that use {{ $labels.namespace }}/{{ $labels.bindproxy }}
      description: >-
        In the last hour, soft lockout forwarded passwords without being able to confirm that they would not lock the account ({{ $labels.reason }}). First:
        check the AccountStateReadable and LockoutSafe conditions, which report any missing permission.
      runbook_url: $runbookBaseURL/BindProxyAccountsUnprotected.md

  - alert: BindProxyPasswordGuessing
    expr: sum by (namespace, bindproxy) (increase(bindproxy_guessing_lockouts_prevented_total{$selector}[1h])) > 0
    for: 1m
    labels:
      severity: info
    annotations:
      summary: Passwords are being guessed through {{ $labels.namespace }}/{{ $labels.bindproxy }}
      description: >-
        In the last hour, soft lockout prevented {{ $value | humanize }} lockouts that different incorrect passwords would have caused. First: run `kubectl
        bindproxy offenders`, and look for rows with many passwords.
      runbook_url: $runbookBaseURL/BindProxyPasswordGuessing.md

  - alert: BindProxySourceStopped
    # hosts.for: 0s
    # hosts.per: series
    # One refused bind is enough: it may be the owner's, and the directory shows no lock.
    expr: sum by (namespace, bindproxy) (increase(bindproxy_binds_total{decision="source_stopped",$selector}[1h])) > 0
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.bindproxy }} has blocked a source of password guesses'
      description: >-
        In the last hour, {{ $value | humanize }} binds were rejected regardless of their password, because the account had reached its guess limit. The user
        cannot log in to the application that the guesses came from. First: search the pods' logs for "too many passwords were tried", and run `kubectl
        bindproxy explain` with the name in that line.
      runbook_url: $runbookBaseURL/BindProxySourceStopped.md

  - alert: BindProxySprayedPasswordAccepted
    # Spraying alone is no alert: at a public server it never stops.
    expr: sum by (namespace, bindproxy) (increase(bindproxy_spray_hits_total{$selector}[1h])) > 0
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: A login with a sprayed password succeeded through {{ $labels.namespace }}/{{ $labels.bindproxy }}
      description: >-
        In the last hour, {{ $value | humanize }} logins succeeded with a password that had failed for many other accounts. An attacker may have gained access
        to these accounts. First: run `kubectl bindproxy sprays`, and change the passwords of the accounts that it lists.
      runbook_url: $runbookBaseURL/BindProxySprayedPasswordAccepted.md

  - alert: BindProxyAuditEventsLost
    # hosts.for: 0s
    # hosts.per: series
    expr: sum by (namespace, bindproxy) (increase(bindproxy_audit_events_total{result="dropped",$selector}[10m])) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.bindproxy }} is dropping audit events'
      description: >-
        The output configured in spec.audit is not accepting events, so your security team may miss failed logins and lockouts. Logins are not affected. First:
        search the pods' logs for the warning "audit events are lost".
      runbook_url: $runbookBaseURL/BindProxyAuditEventsLost.md

  - alert: BindProxyRightPasswordInShadow
    expr: sum by (namespace, bindproxy) (increase(bindproxy_shadow_binds_total{would="refuse",result="success",$selector}[1d])) > 0
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: In shadow mode, {{ $labels.namespace }}/{{ $labels.bindproxy }} would have rejected a correct password
      description: >-
        In the last day, {{ $value | humanize }} successful logins would have been rejected in Enforce mode. Do not switch to Enforce yet. First: configure
        spec.directory, so that the proxy can detect password changes.
      runbook_url: $runbookBaseURL/BindProxyRightPasswordInShadow.md

- name: bindproxy-cluster
  rules:
  - alert: BindProxyClusterPartition
    # hosts.summary: {{ $labels.instance }} is not connected to all other cluster members
    # hosts.first: run `bindproxy status` on each host, and check that port 7946 is open between the members.
    # One job can also scrape standalone proxies and several clusters. So on hosts only members count, and a member that reaches all that it has
    # discovered is healthy.
    # hosts.expr: bindproxy_cluster_peers{state="alive"} + 1
    # hosts.expr:   < on (job, bindproxy) group_left ()
    # hosts.expr:     count by (job, bindproxy) (bindproxy_draining == 0 and on (job, instance) bindproxy_cluster_joined == 1)
    # hosts.expr: and on (job, instance) bindproxy_cluster_joined == 1
    # hosts.expr: and on (job, instance) bindproxy_draining == 0
    # hosts.expr: unless on (job, instance)
    # hosts.expr:   (bindproxy_cluster_peers{state="alive"} > 0) >= on (job, instance) bindproxy_cluster_discovered_peers
    # Pods that are shutting down have left the cluster but still answer, so they are excluded. So are proxies without a cluster.
    expr: |-
      min by (namespace, bindproxy) (
        bindproxy_cluster_peers{state="alive",$selector} and on (namespace, pod) bindproxy_draining{$selector} == 0
      ) + 1
      < count by (namespace, bindproxy) (bindproxy_draining{$selector} == 0)
      and on (namespace, bindproxy) sum by (namespace, bindproxy) (bindproxy_cluster_joined{$selector}) > 0
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: Pods of {{ $labels.namespace }}/{{ $labels.bindproxy }} are not connected to each other
      description: >-
        The most isolated pod sees only {{ $value }} cluster members, including itself. Disconnected pods do not share their caches, so incorrect passwords
        reach the directory more often and can lock accounts. First: run `/bindproxy status` in each pod, and check that port 7946 is open between the pods.
      runbook_url: $runbookBaseURL/BindProxyClusterPartition.md

  - alert: BindProxyClusterRejected
    # hosts.summary: {{ $labels.instance }} is rejecting connections on the cluster port
    # The reasons limit and timeout are excluded, because they can come from a slow network or member.
    expr: sum by (namespace, bindproxy, reason) (increase(bindproxy_cluster_rejected_total{reason!~"limit|timeout",$selector}[5m])) > 0
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: Pods of {{ $labels.namespace }}/{{ $labels.bindproxy }} are rejecting connections on the cluster port
      description: >-
        For 10 minutes, the pods have been rejecting connections or messages on the cluster port (reason: {{ $labels.reason }}). Pods that reject each other do
        not share their caches. First: find the remote address in the pods' logs, and look up the reason in the runbook.
      runbook_url: $runbookBaseURL/BindProxyClusterRejected.md

- name: bindproxy-cache
  rules:
  - alert: BindProxyCacheFull
    expr: |-
      max by (namespace, bindproxy, pod) (bindproxy_cache_entries{$selector})
        / max by (namespace, bindproxy, pod) (bindproxy_cache_capacity_entries{$selector} > 0) > 0.9
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: The cache of {{ $labels.namespace }}/{{ $labels.pod }} is nearly full
      description: >-
        The cache has reached {{ $value | humanizePercentage }} of spec.cache.maxEntries. When it is full, the proxy evicts entries that were never used. First:
        check whether an attacker is guessing passwords (see BindProxyInvalidBindsForwarded). If not, increase spec.cache.maxEntries.
      runbook_url: $runbookBaseURL/BindProxyCacheFull.md

  - alert: BindProxyNameTableFull
    # hosts.per: series
    expr: max by (namespace, bindproxy, pod) (bindproxy_cache_names_fill_ratio{$selector}) > 0.9
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: The name table of {{ $labels.namespace }}/{{ $labels.pod }} is nearly full
      description: >-
        When the table is full, the proxy evicts known-good passwords, and soft lockout may then throttle them during an attack. First: increase
        spec.cache.maxEntries to twice the number of names that log in.
      runbook_url: $runbookBaseURL/BindProxyNameTableFull.md

- name: bindproxy-configuration
  rules:
  - alert: BindProxyConfigRejected
    # hosts.name: BindproxyConfigRefused
    # hosts.for: 0s
    # hosts.per: series
    # hosts.first: run `bindproxy reload`, which shows the reason.
    # The kubelet can update a ConfigMap and a Secret up to two minutes apart. In between, the configuration may be invalid.
    expr: min by (namespace, bindproxy, pod) (bindproxy_config_last_reload_successful{$selector}) == 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.pod }} has rejected a configuration change'
      description: >-
        {{ $labels.pod }} rejected the current configuration and is still using the previous one. If the configuration is invalid, the pod will fail to start
        after a restart. First: run `kubectl -n {{ $labels.namespace }} describe bp {{ $labels.bindproxy }}`, and check the ConfigApplied condition.
      runbook_url: $runbookBaseURL/BindProxyConfigRejected.md

  - alert: BindProxyConfigDrift
    # kubernetes-only: The files of hosts may differ on purpose, for example in a listening address.
    expr: count by (namespace, bindproxy) (count by (namespace, bindproxy, hash) (bindproxy_config_info{$selector})) > 1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: The pods of {{ $labels.namespace }}/{{ $labels.bindproxy }} have different configurations
      description: >-
        The pods have been running {{ $value }} different configurations for 15 minutes. First: find the pods that have the old hash with `count by (hash, pod)
        (bindproxy_config_info)`, and read their logs.
      runbook_url: $runbookBaseURL/BindProxyConfigDrift.md

  - alert: BindProxyCertificateExpiring
    # hosts.name: BindproxyCertificateEnds
    # hosts.for: 0s
    # hosts.per: series
    # hosts.first: replace the file of the certificate with the role {{ $labels.role }}. No restart is needed.
    expr: |-
      min by (namespace, bindproxy, role) (bindproxy_certificate_not_after_timestamp_seconds{$selector} - time()) < 7 * 86400
      and min by (namespace, bindproxy, role) (bindproxy_certificate_not_after_timestamp_seconds{$selector} - time()) >= 86400
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: A certificate of {{ $labels.namespace }}/{{ $labels.bindproxy }} expires in {{ $value | humanizeDuration }}
      description: >-
        The certificate with the role {{ $labels.role }} expires in {{ $value | humanizeDuration }}. First: replace it in its Secret or ConfigMap. No restart is
        needed. If you use cert-manager, run `kubectl -n {{ $labels.namespace }} get certificate`.
      runbook_url: $runbookBaseURL/BindProxyCertificateExpiring.md

  - alert: BindProxyCertificateExpiring
    # hosts.name: BindproxyCertificateEnds
    # hosts.for: 0s
    # hosts.per: series
    # hosts.first: replace the file of the certificate with the role {{ $labels.role }}. No restart is needed.
    expr: min by (namespace, bindproxy, role) (bindproxy_certificate_not_after_timestamp_seconds{$selector} - time()) < 86400
    for: 15m
    labels:
      severity: critical
    annotations:
      summary: A certificate of {{ $labels.namespace }}/{{ $labels.bindproxy }} expires within a day or has expired
      description: >-
        The certificate with the role {{ $labels.role }} expires in {{ $value | humanizeDuration }}. After that, connections will fail. First: replace it in its
        Secret or ConfigMap immediately. No restart is needed.
      runbook_url: $runbookBaseURL/BindProxyCertificateExpiring.md

- name: bindproxy-connections
  rules:
  - alert: BindProxyConnectionsNearLimit
    # hosts.first: run `bindproxy status` to see which listener has the connections.
    expr: |-
      sum by (namespace, bindproxy, pod) (bindproxy_connections_active{$selector})
        / max by (namespace, bindproxy, pod) (bindproxy_connections_limit{$selector} > 0) > 0.8
      or
      max by (namespace, bindproxy, pod) (process_open_fds{bindproxy!="",$selector})
        / max by (namespace, bindproxy, pod) (process_max_fds{bindproxy!="",$selector} > 0) > 0.8
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.pod }} has nearly reached its connection limit'
      description: >-
        {{ $labels.pod }} is using {{ $value | humanizePercentage }} of its client connections or file descriptors. At the limit, it refuses new connections.
        First: compare `bindproxy_connections_active` across the pods. A large difference means that clients are staying connected to the older pods.
      runbook_url: $runbookBaseURL/BindProxyConnectionsNearLimit.md

# Pods have no state file, so only hosts get this alert.
# hosts-only: - alert: BindproxyStateFileNotWritten
# hosts-only:   expr: bindproxy_state_file_write_failing == 1
# hosts-only:   for: 5m
# hosts-only:   labels: {severity: warning}
# hosts-only:   annotations:
# hosts-only:     summary: '{{ $labels.instance }} cannot write its state file, so a restart would lose recent password history'
# hosts-only:     description: 'First: run `bindproxy status` to see the cause.'
# hosts-only:     runbook_url: $runbookBaseURL/BindProxyStateFileNotWritten.md
# hosts-only: - alert: BindproxyClusterMemberProblem
# hosts-only:   expr: max by (job, bindproxy, member, problem) (bindproxy_cluster_member_problem) == 1
# hosts-only:   for: 30m
# hosts-only:   labels: {severity: warning}
# hosts-only:   annotations:
# hosts-only:     summary: 'The cluster member {{ $labels.member }} is {{ $labels.problem }}'
# hosts-only:     description: 'First: run `bindproxy status` on another member to see the cause.'
# hosts-only:     runbook_url: $runbookBaseURL/BindProxyClusterMemberProblem.md
