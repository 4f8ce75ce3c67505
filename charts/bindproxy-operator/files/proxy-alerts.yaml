# Alerts for the proxies, used by the chart (for all BindProxies) and by the operator (for a single one).
#
# $selector is replaced by label matchers such as namespace="mail",bindproxy="corp", or removed. $runbookBaseURL is replaced by the address of docs/runbooks.
# Prometheus must add the labels namespace, pod and bindproxy. Metrics of kube-state-metrics are optional and have no $selector.
# For each alert, tests/tests/alerts/cases needs a case in which it fires and one in which it does not.
groups:
- name: bindproxy-availability
  rules:
  - alert: BindProxyDown
    # By pod and not by address, so that the alert continues if the pod gets another address.
    expr: max by (namespace, bindproxy, pod) (up{bindproxy!="",$selector}) == 0
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.pod }} does not answer'
      description: >-
        {{ $labels.pod }} has not answered Prometheus for 5 minutes. Logins go to the other pods, if there are any. First: `kubectl -n {{ $labels.namespace }}
        describe pod {{ $labels.pod }}` and the log of its previous run.
      runbook_url: $runbookBaseURL/BindProxyDown.md

  - alert: BindProxyNoReadyPods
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
      summary: Nobody can log in through {{ $labels.namespace }}/{{ $labels.bindproxy }}
      description: >-
        No pod of {{ $labels.bindproxy }} is ready, so all logins through it fail. First: `kubectl -n {{ $labels.namespace }} describe bp
        {{ $labels.bindproxy }}`, then `kubectl -n {{ $labels.namespace }} get pods -l app.kubernetes.io/instance={{ $labels.bindproxy }}`.
      runbook_url: $runbookBaseURL/BindProxyNoReadyPods.md

  - alert: BindProxyReplicasMismatch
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
      summary: '{{ $labels.namespace }}/{{ $labels.bindproxy }} lacks {{ $value }} pods'
      description: >-
        {{ $value }} pods of {{ $labels.bindproxy }} have not been ready for 15 minutes. The remaining ones serve all clients. First: `kubectl -n
        {{ $labels.namespace }} describe bp {{ $labels.bindproxy }}`, conditions Progressing and ConfigApplied.
      runbook_url: $runbookBaseURL/BindProxyReplicasMismatch.md

  - alert: BindProxyRestarting
    # A restarted container keeps the pod's address, but a replaced pod does not. So rollouts do not count.
    expr: max by (namespace, bindproxy, pod) (changes(process_start_time_seconds{bindproxy!="",$selector}[30m])) > 2
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.pod }} keeps restarting'
      description: >-
        The proxy in {{ $labels.pod }} restarted {{ $value }} times in 30 minutes, and its clients lose their connections each time. First: `kubectl -n
        {{ $labels.namespace }} logs --previous {{ $labels.pod }}`.
      runbook_url: $runbookBaseURL/BindProxyRestarting.md

  - alert: BindProxyPanic
    expr: sum by (namespace, bindproxy, pod) (increase(bindproxy_panics_total{$selector}[1h])) > 0
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: A bug ended a client's connection in {{ $labels.namespace }}/{{ $labels.pod }}
      description: >-
        The proxy in {{ $labels.pod }} hit a bug that ended one client's connection. All others continue. First: save the log (`kubectl -n
        {{ $labels.namespace }} logs {{ $labels.pod }} | grep panic`) and report it.
      runbook_url: $runbookBaseURL/BindProxyPanic.md

- name: bindproxy-upstreams
  rules:
  - alert: BindProxyAllUpstreamsDown
    expr: max by (namespace, bindproxy) (bindproxy_upstream_up{$selector}) == 0
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.bindproxy }} reaches no directory server'
      description: >-
        No pod of {{ $labels.bindproxy }} reaches any directory server, so logins with right passwords fail with `unavailable` (52). First: see the condition
        UpstreamsHealthy in `kubectl -n {{ $labels.namespace }} describe bp {{ $labels.bindproxy }}`.
      runbook_url: $runbookBaseURL/BindProxyAllUpstreamsDown.md

  - alert: BindProxyPodWithoutUpstream
    # A pod without a directory server stays ready, so only its own clients fail.
    expr: |-
      max by (namespace, bindproxy, pod) (bindproxy_upstream_up{$selector}) == 0
      unless on (namespace, bindproxy) max by (namespace, bindproxy) (bindproxy_upstream_up{$selector}) == 0
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.pod }} reaches no directory server, but other pods do'
      description: >-
        Clients connected to {{ $labels.pod }} get `unavailable` (52); the other pods work. First: `kubectl -n {{ $labels.namespace }} get pod
        {{ $labels.pod }} -o wide`, then check the network of its node and the network policies.
      runbook_url: $runbookBaseURL/BindProxyPodWithoutUpstream.md

  - alert: BindProxyUpstreamDown
    expr: avg by (namespace, bindproxy, upstream) (bindproxy_upstream_up{$selector}) < 1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: Directory server {{ $labels.upstream }} of {{ $labels.namespace }}/{{ $labels.bindproxy }} is down
      description: >-
        Only {{ $value | humanizePercentage }} of the pods reach the directory server {{ $labels.upstream }}. They use the other servers, if there are any.
        First: see status.upstreams in `kubectl -n {{ $labels.namespace }} get bp {{ $labels.bindproxy }} -o yaml`.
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
      summary: Some servers of {{ $labels.upstream }} of {{ $labels.namespace }}/{{ $labels.bindproxy }} are down
      description: >-
        A pod does not reach {{ $value }} of the servers that DNS lists for {{ $labels.upstream }}. It uses the others.
        First: look for "upstream is down" in `kubectl -n {{ $labels.namespace }} logs -l app.kubernetes.io/instance={{ $labels.bindproxy }} --tail=-1`.
      runbook_url: $runbookBaseURL/BindProxyEndpointsDown.md

  - alert: BindProxyUpstreamSick
    expr: max by (namespace, bindproxy, upstream, reason) (bindproxy_upstream_sick{$selector}) == 1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: Directory server {{ $labels.upstream }} of {{ $labels.namespace }}/{{ $labels.bindproxy }} is sick
      description: >-
        The directory server {{ $labels.upstream }} answers, but cannot log people in ({{ $labels.reason }}). The pods prefer the other servers, if there are any.
        First: read the condition UpstreamsHealthy in `kubectl -n {{ $labels.namespace }} describe bp {{ $labels.bindproxy }}`.
      runbook_url: $runbookBaseURL/BindProxyUpstreamSick.md

  - alert: BindProxyUpstreamDistrusted
    # Each pod judges by its own clients, so one pod is enough.
    expr: max by (namespace, bindproxy, upstream) (bindproxy_upstream_distrusted{$selector}) == 1
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: Directory server {{ $labels.upstream }} refuses passwords that were right
      description: >-
        {{ $labels.upstream }} of {{ $labels.namespace }}/{{ $labels.bindproxy }} refuses the passwords of many accounts at once. Unless they
        were all changed, nobody can log in there. First: check its password backend, such as saslauthd.
      runbook_url: $runbookBaseURL/BindProxyUpstreamDistrusted.md

  - alert: BindProxyUpstreamCertificateExpiring
    expr: |-
      min by (namespace, bindproxy, upstream) (bindproxy_upstream_certificate_not_after_timestamp_seconds{$selector} - time()) < 7 * 86400
      and min by (namespace, bindproxy, upstream) (bindproxy_upstream_certificate_not_after_timestamp_seconds{$selector} - time()) >= 86400
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: The certificate of directory server {{ $labels.upstream }} expires in {{ $value | humanizeDuration }}
      description: >-
        {{ $labels.namespace }}/{{ $labels.bindproxy }} will not use {{ $labels.upstream }} once its certificate has expired.
        First: renew the certificate at the directory server.
      runbook_url: $runbookBaseURL/BindProxyUpstreamCertificateExpiring.md

  - alert: BindProxyUpstreamCertificateExpiring
    expr: min by (namespace, bindproxy, upstream) (bindproxy_upstream_certificate_not_after_timestamp_seconds{$selector} - time()) < 86400
    for: 15m
    labels:
      severity: critical
    annotations:
      summary: The certificate of directory server {{ $labels.upstream }} expires within a day or has expired
      description: >-
        {{ $labels.namespace }}/{{ $labels.bindproxy }} does not use {{ $labels.upstream }} once its certificate has expired.
        First: renew the certificate at the directory server now.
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
        One in a hundred logins at {{ $labels.upstream }} takes {{ $value | humanizeDuration }} or longer. Clients that give up and retry add load. First:
        check the load of the directory server.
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
        Logins keep failing over from {{ $labels.upstream }} to the next directory server; each failover takes up to connectTimeoutSeconds. First: check which
        reason grows in bindproxy_upstream_connect_failures_total{upstream="{{ $labels.upstream }}"}.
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
      summary: Clients of {{ $labels.namespace }}/{{ $labels.bindproxy }} do not fit on shared connections
      description: >-
        Requests are answered with busy (51), because they need a connection of their own or their client reads too slowly. First: search the pods' log
        for "cannot share", which names the client and the cause.
      runbook_url: $runbookBaseURL/BindProxySharingRefusesClients.md

  - alert: BindProxyUpstreamQueueTimeouts
    expr: sum by (namespace, bindproxy) (increase(bindproxy_upstream_queue_timeouts_total{$selector}[10m])) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: Clients of {{ $labels.namespace }}/{{ $labels.bindproxy }} get the answer busy
      description: >-
        In 10 minutes {{ $value | humanize }} requests found no free connection to a directory server and were answered `busy` (51). First: raise
        spec.upstreamPolicy.maxConnectionsPerPod if the directory server allows it, or spec.replicas.
      runbook_url: $runbookBaseURL/BindProxyUpstreamQueueTimeouts.md

- name: bindproxy-binds
  rules:
  - alert: BindProxyInvalidCredentialStorm
    expr: sum by (namespace, bindproxy) (rate(bindproxy_lockout_attempts_prevented_total{$selector}[5m])) > 5
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: Clients of {{ $labels.namespace }}/{{ $labels.bindproxy }} keep sending wrong passwords
      description: >-
        For 15 minutes the proxies have answered {{ $value | humanize }} failed logins per second from their cache. The directory server does not see them, so
        no account gets locked. First: list the devices with `kubectl -n {{ $labels.namespace }} exec {{ $labels.bindproxy }}-0 -- /bindproxy offenders`.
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
      summary: Unusually many new wrong passwords through {{ $labels.namespace }}/{{ $labels.bindproxy }}
      description: >-
        {{ $value | humanize }} new wrong passwords per second reach the directory server, more than three times the average of the last day. Somebody may be
        guessing passwords, and accounts may get locked. First: look for the addresses in the logs of the directory server and of the proxy.
      runbook_url: $runbookBaseURL/BindProxyInvalidBindsForwarded.md

  - alert: BindProxyLockoutsSeen
    expr: sum by (namespace, bindproxy) (increase(bindproxy_upstream_lockouts_seen_total{$selector}[1h])) > 0
    for: 5m
    labels:
      severity: info
    annotations:
      summary: Accounts behind {{ $labels.namespace }}/{{ $labels.bindproxy }} are locked
      description: >-
        In the last hour the directory server answered {{ $value | humanize }} logins with the information that the account is locked. First: check that
        spec.cache.ttlSeconds is longer than the period in which the directory server counts failures, and that all clients use the proxy.
      runbook_url: $runbookBaseURL/BindProxyLockoutsSeen.md

  - alert: BindProxyLockoutNotSafe
    # The gauge is 0 in shadow mode, and where no lockout policy is known.
    expr: max by (namespace, bindproxy) (bindproxy_lockout_at_risk{$selector}) == 1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: An old password can lock accounts behind {{ $labels.namespace }}/{{ $labels.bindproxy }}
      description: >-
        The proxies enforce, but with the directory's lockout policy they cannot keep every account open. First: read the
        condition LockoutSafe, which says what to change.
      runbook_url: $runbookBaseURL/BindProxyLockoutNotSafe.md

  - alert: BindProxyAccountsUnprotected
    expr: sum by (namespace, bindproxy, reason) (increase(bindproxy_unprotected_attempts_total{reason!="unresolved_name",$selector}[1h])) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: Guesses can lock accounts behind {{ $labels.namespace }}/{{ $labels.bindproxy }}
      description: >-
        In the last hour the soft lockout forwarded passwords without knowing enough about their accounts ({{ $labels.reason }}). First: read the
        conditions AccountStateReadable and LockoutSafe, which name the missing right.
      runbook_url: $runbookBaseURL/BindProxyAccountsUnprotected.md

  - alert: BindProxySourceStopped
    # One refused bind is enough: it may be the owner's, and the directory shows no lock.
    expr: sum by (namespace, bindproxy) (increase(bindproxy_binds_total{decision="source_stopped",$selector}[1h])) > 0
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: Somebody guesses the password of an account behind {{ $labels.namespace }}/{{ $labels.bindproxy }}
      description: >-
        In the last hour, {{ $value | humanize }} logins were refused whatever their password, because too many guesses had come for their account. Its
        owner cannot use the application through which they came. First: search the pods' log for "too many passwords were tried", and run
        kubectl bindproxy explain with the name in that line.
      runbook_url: $runbookBaseURL/BindProxySourceStopped.md

  - alert: BindProxySprayedPasswordAccepted
    # Spraying alone is no alert: at a public server it never stops.
    expr: sum by (namespace, bindproxy) (increase(bindproxy_spray_hits_total{$selector}[1h])) > 0
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: An account behind {{ $labels.namespace }}/{{ $labels.bindproxy }} has a sprayed password
      description: >-
        In the last hour, a password that has failed for many accounts was right in {{ $value | humanize }} logins. A stranger may have entered these
        accounts. First: run kubectl bindproxy sprays, and change the passwords of the accounts that it names.
      runbook_url: $runbookBaseURL/BindProxySprayedPasswordAccepted.md

  - alert: BindProxyAuditEventsLost
    expr: sum by (namespace, bindproxy) (increase(bindproxy_audit_events_total{result="dropped",$selector}[10m])) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: Audit events of {{ $labels.namespace }}/{{ $labels.bindproxy }} are lost
      description: >-
        The output of spec.audit does not take events, so the security team does not see failed logins and locked accounts. Logins are not affected. First:
        read the warnings "audit events are lost" in the pods' log.
      runbook_url: $runbookBaseURL/BindProxyAuditEventsLost.md

  - alert: BindProxyRightPasswordInShadow
    expr: sum by (namespace, bindproxy) (increase(bindproxy_shadow_binds_total{would="refuse",result="success",$selector}[1d])) > 0
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: In shadow mode, {{ $labels.namespace }}/{{ $labels.bindproxy }} would have refused a right password
      description: >-
        In the last day, {{ $value | humanize }} logins succeeded that mode Enforce would have refused. Do not switch to Enforce yet. First: set
        spec.directory, so that the proxy sees when a password is changed.
      runbook_url: $runbookBaseURL/BindProxyRightPasswordInShadow.md

- name: bindproxy-cluster
  rules:
  - alert: BindProxyClusterPartition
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
        The most isolated pod is connected to only {{ $value }} members, including itself. Pods that are not connected do not share their caches, so wrong
        passwords reach the directory server more often and can lock accounts. First: run `/bindproxy status` in each pod, then check port 7946 between the
        pods.
      runbook_url: $runbookBaseURL/BindProxyClusterPartition.md

  - alert: BindProxyClusterRejected
    # The reasons limit and timeout are excluded, because they can come from a slow network or member.
    expr: sum by (namespace, bindproxy, reason) (increase(bindproxy_cluster_rejected_total{reason!~"limit|timeout",$selector}[5m])) > 0
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: Pods of {{ $labels.namespace }}/{{ $labels.bindproxy }} reject connections on the cluster port
      description: >-
        For 10 minutes the pods have rejected connections or messages on the cluster port, reason {{ $labels.reason }}. Pods that reject each other do not
        share their caches. First: find the address in the log of the pods; the runbook explains the reasons.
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
        {{ $value | humanizePercentage }} of spec.cache.maxEntries are in use. A full cache deletes entries that were never used. First: check whether
        somebody is guessing passwords (BindProxyInvalidBindsForwarded). If not, raise spec.cache.maxEntries.
      runbook_url: $runbookBaseURL/BindProxyCacheFull.md

  - alert: BindProxyNameTableFull
    expr: max by (namespace, bindproxy, pod) (bindproxy_cache_names_fill_ratio{$selector}) > 0.9
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: The table of names of {{ $labels.namespace }}/{{ $labels.pod }} is nearly full
      description: >-
        A full table forgets good passwords, which the soft lockout may then hold back during an attack. First: raise spec.cache.maxEntries to twice the
        number of names that log in.
      runbook_url: $runbookBaseURL/BindProxyNameTableFull.md

- name: bindproxy-configuration
  rules:
  - alert: BindProxyConfigRejected
    # The kubelet can update a ConfigMap and a Secret up to two minutes apart. In between, the configuration may be invalid.
    expr: min by (namespace, bindproxy, pod) (bindproxy_config_last_reload_successful{$selector}) == 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.namespace }}/{{ $labels.pod }} rejects its configuration'
      description: >-
        {{ $labels.pod }} uses its previous configuration, because it rejects the current one. It will not start again after a restart. First: see the
        condition ConfigApplied in `kubectl -n {{ $labels.namespace }} describe bp {{ $labels.bindproxy }}`.
      runbook_url: $runbookBaseURL/BindProxyConfigRejected.md

  - alert: BindProxyConfigDrift
    expr: count by (namespace, bindproxy) (count by (namespace, bindproxy, hash) (bindproxy_config_info{$selector})) > 1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: The pods of {{ $labels.namespace }}/{{ $labels.bindproxy }} have different configurations
      description: >-
        The pods have used {{ $value }} different configurations for 15 minutes. First: find the pods with the old hash (`count by (hash, pod)
        (bindproxy_config_info)`) and see their logs.
      runbook_url: $runbookBaseURL/BindProxyConfigDrift.md

  - alert: BindProxyCertificateExpiring
    expr: |-
      min by (namespace, bindproxy, role) (bindproxy_certificate_not_after_timestamp_seconds{$selector} - time()) < 7 * 86400
      and min by (namespace, bindproxy, role) (bindproxy_certificate_not_after_timestamp_seconds{$selector} - time()) >= 86400
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: A certificate of {{ $labels.namespace }}/{{ $labels.bindproxy }} expires in {{ $value | humanizeDuration }}
      description: >-
        The certificate with the role {{ $labels.role }} expires in {{ $value | humanizeDuration }}. First: renew it in its Secret or ConfigMap; no restart is
        needed. With cert-manager see `kubectl -n {{ $labels.namespace }} get certificate`.
      runbook_url: $runbookBaseURL/BindProxyCertificateExpiring.md

  - alert: BindProxyCertificateExpiring
    expr: min by (namespace, bindproxy, role) (bindproxy_certificate_not_after_timestamp_seconds{$selector} - time()) < 86400
    for: 15m
    labels:
      severity: critical
    annotations:
      summary: A certificate of {{ $labels.namespace }}/{{ $labels.bindproxy }} expires within a day or has expired
      description: >-
        The certificate with the role {{ $labels.role }} expires in {{ $value | humanizeDuration }}. After that, connections will fail. First: renew it now in
        its Secret or ConfigMap; no restart is needed.
      runbook_url: $runbookBaseURL/BindProxyCertificateExpiring.md

- name: bindproxy-connections
  rules:
  - alert: BindProxyConnectionsNearLimit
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
        {{ $value | humanizePercentage }} of the client connections or file descriptors of {{ $labels.pod }} are in use. Beyond the limit new clients are
        rejected. First: compare `bindproxy_connections_active` of all pods; if it differs much, clients stay on old pods.
      runbook_url: $runbookBaseURL/BindProxyConnectionsNearLimit.md
