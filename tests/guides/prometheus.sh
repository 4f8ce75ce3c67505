# shellcheck shell=bash
# Step 9, at a Prometheus that has the configuration of Debian's package.

readonly PROMETHEUS_FILE=/etc/prometheus/prometheus.yml

set_up_alerts() {
  local target
  put prometheus /etc/prometheus/bindproxy-alerts.yaml <deploy/examples/prometheus/alerts.yaml
  take 'rule_files:'
  target=$(grep -oE '[a-z.]+:9390' <<<"${text:?}")
  put prometheus /etc/prometheus/alone.yml <<<"$text"
  quietly on prometheus promtool check config /etc/prometheus/alone.yml
  on prometheus cat "$PROMETHEUS_FILE" /etc/prometheus/alone.yml | put prometheus /etc/prometheus/appended.yml
  expect "promtool refuses Debian's file with the block appended" 'rule_files already set' \
    "$(on prometheus promtool check config /etc/prometheus/appended.yml 2>&1 | grep -o 'rule_files already set')"

  run prometheus 'promtool check config'
  on prometheus start-stop-daemon --start --background --output /var/log/prometheus.log --pidfile /run/prometheus.pid \
    --make-pidfile --startas /usr/bin/prometheus -- --config.file "$PROMETHEUS_FILE" --storage.tsdb.path /tmp/metrics
  wait_until 'Prometheus has scraped the proxy' has_sample "bindproxy_build_info{job=\"bindproxy\", instance=\"$target\"}"
  expect "Prometheus keeps Debian's jobs" 'bindproxy node prometheus' "$(ask_prometheus targets scrapePool)"
  expect 'Prometheus has the alerts' /etc/prometheus/bindproxy-alerts.yaml "$(ask_prometheus rules file)"
  on prometheus start-stop-daemon --stop --pidfile /run/prometheus.pid --retry "TERM/$PATIENCE_SECONDS"
}

has_sample() {
  [[ $(on prometheus promtool query instant http://localhost:9090 "$1") == *'=>'* ]]
}

# ask_prometheus ENDPOINT FIELD: prints the different values that the field has in the answer.
ask_prometheus() {
  on prometheus curl --silent "http://localhost:9090/api/v1/$1" | grep -oP "\"$2\":\"\\K[^\"]*" | sort -u | xargs
}
