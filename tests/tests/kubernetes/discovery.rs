//! `discover.addresses`: a StatefulSet of slapd behind a headless Service scales while people log in.

use k8s_openapi::api::core::v1::Pod;

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::clients::{Outcome, login};
use bindproxy_tests::kubernetes::{Clients, figures, with_namespace};
use bindproxy_tests::wait::Stopwatch;

const USER: &str = "cn=admin,dc=example,dc=org";

const SLAPD_CONF: &str = "include /etc/ldap/schema/core.schema
database ldif
directory /data
suffix dc=example,dc=org
rootdn cn=admin,dc=example,dc=org
rootpw right
";

/// A pod goes on serving for the 5 s that the name server caches, the 5 s until the next lookup, and a safety margin.
const SLAPD: &str = r#"
apiVersion: v1
kind: Service
metadata: {name: slapd}
spec: {clusterIP: None, selector: {app: slapd}, ports: [{name: ldap, port: 1389}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: slapd}
spec:
  replicas: 2
  serviceName: slapd
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: slapd}}
  template:
    metadata: {labels: {app: slapd}}
    spec:
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: slapd
        image: localhost/slapd:e2e
        # slapd allocates memory for each file that it may open.
        command: [sh, -c, "ulimit -n 1024 && exec slapd -f /config/slapd.conf -h ldap://0.0.0.0:1389 -d 256"]
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        readinessProbe: {tcpSocket: {port: 1389}, periodSeconds: 1}
        lifecycle: {preStop: {sleep: {seconds: 15}}}
        volumeMounts: [{name: config, mountPath: /config}, {name: data, mountPath: /data}]
      volumes: [{name: config, configMap: {name: slapd}}, {name: data, emptyDir: {}}]
"#;

#[test]
#[cfg_attr(lacks = "own_cluster", ignore = "needs a cluster that was started here")]
fn slapd_scales_from_two_to_four_to_one_and_no_login_fails() {
    with_namespace("discovery", |namespace| {
        let spec = format!(
            "replicas: 1\nupstreams: [{{name: slapd, discover: {{addresses: slapd.{}.svc.cluster.local}}, port: 1389, \
             tls: {{mode: Disabled}}, insecureAllowCleartext: true}}]",
            namespace.name()
        );
        let proxies = namespace.bind_proxy("corp", &spec);
        proxies.reason("UpstreamsHealthy", "False", "DNSFailed");

        namespace.config_map("slapd", &[("slapd.conf", SLAPD_CONF)]);
        namespace.apply(SLAPD);
        let endpoints = |labels| proxies.metric("bindproxy_upstream_endpoints", labels) as usize;
        proxies.until("two endpoints", PATIENCE, || {
            (endpoints(&[("state", "up")]) == 2 && !proxies.addresses().is_empty()).then_some(())
        });
        // The proxy's LDAP port was closed while DNS listed no directory server, so wait until it reopens.
        proxies.until("the first login", PATIENCE, || {
            proxies.addresses().into_iter().all(|pod| login(pod, USER, "right") == Outcome::Code(0)).then_some(())
        });
        let clients = || Clients::at(proxies.addresses(), USER, "right").count(3);
        let load = [clients().connecting_anew().start(), clients().start()];
        let scale = |replicas: &str| {
            let answer = namespace.kubectl(&["scale", "statefulset", "slapd", "--replicas", replicas]);
            assert!(answer.output.contains("scaled"), "{}", answer.output);
        };
        let binds = |number: usize| {
            namespace.kubectl(&["logs", &format!("slapd-{number}")]).output.matches("method=128").count()
        };

        let watch = Stopwatch::start();
        scale("4");
        for number in 0..4 {
            proxies.until(&format!("a bind at slapd-{number}"), PATIENCE, || (binds(number) > 0).then_some(()));
        }
        figures::record_seconds("discovery: from 2 to 4 slapd, binds at all", watch.elapsed());

        scale("1");
        let is_gone = |number| namespace.get::<Pod>(&format!("slapd-{number}")).is_none();
        proxies.until("the end of three slapd", PATIENCE, || (1..4).all(is_gone).then_some(()));
        assert_eq!(endpoints(&[]), 1);
        let before = binds(0);
        proxies.until("more binds at the last slapd", PATIENCE, || (binds(0) > before + 30).then_some(()));
        for clients in load {
            let log = clients.stop();
            println!("{log}");
            log.expect_only(0);
        }
    });
}
