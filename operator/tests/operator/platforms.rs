//! The objects of a BindProxy follow the rules of platforms that the tests cannot run. Each rule comes from that
//! platform's documentation.

use std::fs;
use std::path::Path;

use bindproxy_operator::reconcile::build::{Objects, build};
use serde_json::{Value, json};

use crate::rendering::{all_there, judge, stored};

fn objects_of(file: &str) -> Objects {
    let bind_proxy = stored(&fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(file)).unwrap());
    build(&judge(&bind_proxy, &all_there(&bind_proxy)).unwrap()).unwrap()
}

fn example(name: &str) -> Objects {
    objects_of(&format!("deploy/examples/kubernetes/{name}.yaml"))
}

fn case(name: &str) -> Objects {
    objects_of(&format!("tests/bindproxies/accepted/{name}.yaml"))
}

fn template(objects: &Objects) -> Value {
    json!(objects.stateful_set)["spec"]["template"].clone()
}

fn items(list: &Value) -> &[Value] {
    list.as_array().unwrap()
}

fn secret_modes(pod: &Value) -> Vec<&Value> {
    items(&pod["volumes"]).iter().filter_map(|volume| volume["secret"].get("defaultMode")).collect()
}

#[test]
fn pods_let_openshift_assign_their_ids_and_can_read_their_secrets_with_any_id() {
    let pod = &template(&example("tls-secret"))["spec"];
    for id in ["runAsUser", "runAsGroup", "fsGroup"] {
        assert!(!pod.to_string().contains(id), "{id}: {pod}");
    }
    assert_eq!(pod["securityContext"]["runAsNonRoot"], true);
    let modes = secret_modes(pod);
    assert!(modes.len() >= 2 && modes.iter().all(|mode| **mode == 0o444), "{modes:?}");
    assert_eq!((items(&pod["containers"]).len(), &pod["initContainers"]), (1, &Value::Null), "no other reader");
}

#[test]
fn pods_use_the_user_and_group_ids_that_the_spec_sets() {
    let pod = &template(&case("pod"))["spec"];
    let ids = ["runAsUser", "runAsGroup", "fsGroup"].map(|id| &pod["securityContext"][id]);
    assert_eq!(ids, [1_000_680_000, 0, 1_000_680_000]);
    assert_eq!(secret_modes(pod), [0o440]);
}

#[test]
fn pods_stay_off_windows_nodes() {
    assert_eq!(template(&example("minimal"))["spec"]["nodeSelector"], json!({"kubernetes.io/os": "linux"}));
}

#[test]
fn an_external_cert_manager_issuer_is_asked_only_for_the_dns_names_in_the_spec() {
    let spec = &json!(case("server-tls-external-issuer").certificate)["spec"];
    let issuer = json!({"name": "corp-issuer", "kind": "AWSPCAClusterIssuer", "group": "awspca.cert-manager.io"});
    assert_eq!((&spec["issuerRef"], &spec["dnsNames"]), (&issuer, &json!(["ldap.corp.example"])));
}

/// Cilium never matches a pod by an `ipBlock`.
#[test]
fn a_directory_in_the_cluster_is_selected_by_labels_and_not_by_an_ip_block() {
    let egress = &json!(case("network-policy-egress").network_policy)["spec"]["egress"];
    assert!(!egress.to_string().contains("ipBlock"), "{egress}");
    let rule = items(egress).last().unwrap();
    assert_eq!(rule["to"][0]["podSelector"], json!({"matchLabels": {"app": "openldap"}}));
    assert_eq!(rule["ports"], json!([{"port": 1636}, {"port": "ldaps", "protocol": "TCP"}]));
}

/// A service mesh with strict mutual TLS refuses callers that connect to a pod's address, as all callers of the
/// headless Service do.
#[test]
fn the_mesh_example_excludes_ports_dialed_by_pod_address_but_no_listener_port() {
    let objects = example("service-mesh");
    let (annotations, peers) = (&template(&objects)["metadata"]["annotations"], json!(objects.peers_service));
    let port = |name: &str| &items(&peers["spec"]["ports"]).iter().find(|port| port["name"] == name).unwrap()["port"];
    assert_eq!(items(&peers["spec"]["ports"]).len(), 2);
    for (inbound, outbound) in [
        ("traffic.sidecar.istio.io/excludeInboundPorts", "traffic.sidecar.istio.io/excludeOutboundPorts"),
        ("config.linkerd.io/skip-inbound-ports", "config.linkerd.io/skip-outbound-ports"),
    ] {
        assert_eq!(annotations[inbound], format!("{},{}", port("admin"), port("peers")));
        assert_eq!(annotations[outbound], port("peers").to_string());
    }
}

/// Istio waits for the client's first bytes on a port without a protocol, but a mail server speaks first.
#[test]
fn a_relay_port_declares_its_protocol_so_that_a_service_mesh_need_not_detect_it() {
    let service = json!(case("relays-only").client_service);
    let ports = items(&service["spec"]["ports"]);
    assert!(!ports.is_empty() && ports.iter().all(|port| port["appProtocol"] == "tcp"), "{ports:?}");
}

#[test]
fn the_aws_example_sends_the_proxy_header_from_the_balancer_only_to_ports_that_expect_it() {
    let objects = example("load-balancer");
    let service = json!(objects.client_service);
    let aws = |name: &str| {
        &service["metadata"]["annotations"][format!("service.beta.kubernetes.io/aws-load-balancer-{name}")]
    };
    assert_eq!(aws("nlb-target-type"), "ip");
    assert_eq!(aws("target-group-attributes"), "preserve_client_ip.enabled=false");
    assert_eq!(aws("healthcheck-protocol"), "tcp", "the admin port takes no header");
    assert_eq!(aws("proxy-protocol"), &Value::Null, "it would apply to all ports");

    let config: Value =
        serde_saphyr::from_str(json!(objects.config_map)["data"]["bindproxy.yaml"].as_str().unwrap()).unwrap();
    let expects_header = |port: &&Value| {
        let mut listeners = items(&config["listeners"]).iter();
        listeners.any(|listener| listener["name"] == port["name"] && listener["proxyProtocol"]["mode"] == "V2")
    };
    let expecting: Vec<String> =
        items(&service["spec"]["ports"]).iter().filter(expects_header).map(|port| port["port"].to_string()).collect();
    assert_eq!(aws("proxy-protocol-per-target-group"), &expecting.join(","));
}

/// Flux considers an object healthy unless its `observedGeneration` differs from its generation.
#[test]
fn flux_waits_for_a_bind_proxy_that_the_operator_has_not_seen() {
    let definition = json!(bindproxy_operator::crd::crd().unwrap());
    let schema = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    let new = kube_cel::apply_defaults(schema, &json!({"metadata": {"generation": 1}, "spec": {}}));
    assert_eq!(new["status"]["observedGeneration"], -1);
}

mod slow {
    use std::process::Command;

    use super::*;

    /// Runs the example's script, as Argo CD does, for conditions that are written as in the manual.
    fn health_in_argo_cd(observed_generation: u32, conditions: &[&str]) -> String {
        health_with_servers(observed_generation, conditions, &[])
    }

    /// The spec has two directory servers. `servers` has the `healthyPods` and `reason` of each server that the status
    /// lists.
    fn health_with_servers(observed_generation: u32, conditions: &[&str], servers: &[(u32, &str)]) -> String {
        let servers: String =
            servers.iter().map(|(pods, reason)| format!("{{healthyPods = {pods}, reason = '{reason}'}}, ")).collect();
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/examples/argocd/health.yaml");
        let patch: Value = serde_saphyr::from_str(&fs::read_to_string(file).unwrap()).unwrap();
        let script = patch["data"]["resource.customizations.health.bindproxy.io_BindProxy"].as_str().unwrap();
        let in_lua = |condition: &&str| {
            let [kind, status, reason] = condition.split(['=', '/']).collect::<Vec<_>>()[..] else { panic!() };
            format!("{{type = '{kind}', status = '{status}', reason = '{reason}', message = '{reason}'}}")
        };
        let conditions = conditions.iter().map(in_lua).collect::<Vec<_>>().join(", ");
        let program = format!(
            "obj = {{metadata = {{generation = 2}}, spec = {{upstreams = {{{{}}, {{}}}}}}, \
             status = {{upstreams = {{{servers}}}, observedGeneration = {observed_generation}, conditions = \
             {{{conditions}}}}}}}\nlocal health = (function()\n{script}\nend)()\nio.write(health.status, ': ', health.message)"
        );
        let output = Command::new("lua5.1").args(["-e", &program]).output().expect("the package lua5.1");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    #[ignore = "make test-slow"]
    fn argo_cd_shows_a_failed_change_as_degraded_in_any_order_of_the_conditions() {
        for (ready, other, health) in [
            ("Ready=False/ConfigPending", "ConfigApplied=False/Rejected", "Degraded: Rejected"),
            ("Ready=False/ConfigPending", "Progressing=False/Stalled", "Degraded: Stalled"),
            ("Ready=True/Ready", "Progressing=False/Stalled", "Degraded: Stalled"),
            ("Ready=False/NotAccepted", "ConfigApplied=True/Applied", "Degraded: NotAccepted"),
            ("Ready=False/ConfigPending", "ConfigApplied=False/Pending", "Progressing: ConfigPending"),
            ("Ready=False/ConfigPending", "Progressing=False/SidecarOutdated", "Progressing: ConfigPending"),
            ("Ready=True/Ready", "Progressing=False/SidecarOutdated", "Healthy: Ready"),
            ("Ready=False/PodsNotReady", "Progressing=True/RollingUpdate", "Progressing: PodsNotReady"),
            ("Ready=True/Ready", "Progressing=False/Complete", "Healthy: Ready"),
            ("Ready=False/ScaledToZero", "ConfigApplied=True/ScaledToZero", "Suspended: ScaledToZero"),
            ("Ready=False/Paused", "Progressing=False/Complete", "Suspended: Paused"),
        ] {
            assert_eq!(health_in_argo_cd(2, &[ready, other]), health);
            assert_eq!(health_in_argo_cd(2, &[other, ready]), health);
        }
        assert_eq!(health_in_argo_cd(1, &["ConfigApplied=False/Rejected"]), "Progressing: not reconciled yet");
    }

    #[test]
    #[ignore = "make test-slow"]
    fn argo_cd_shows_degraded_only_if_no_server_can_be_used() {
        let wrong_ca = (0, "TLSVerifyFailed");
        for (upstreams, servers, health) in [
            ("False/TLSVerifyFailed", &[wrong_ca, wrong_ca][..], "Degraded: TLSVerifyFailed"),
            ("False/AllDown", &[wrong_ca, (0, "DNSFailed")], "Degraded: AllDown"),
            ("False/TLSVerifyFailed", &[wrong_ca, (3, "Healthy")], "Healthy: Ready"),
            ("False/Degraded", &[wrong_ca, (2, "ConnectTimeout")], "Healthy: Ready"),
            ("False/Degraded", &[wrong_ca, (0, "HeldByClients")], "Healthy: Ready"),
            ("Unknown/NotAsked", &[], "Progressing: NotAsked"),
        ] {
            let upstreams = format!("UpstreamsHealthy={upstreams}");
            assert_eq!(health_with_servers(2, &["Ready=True/Ready", &upstreams], servers), health);
            assert_eq!(health_with_servers(2, &[&upstreams, "Ready=True/Ready"], servers), health);
        }
    }
}

/// By default Argo CD copies each object into one of its annotations, which together may have 256 KiB.
#[test]
fn the_crd_is_small_enough_for_argo_cd_to_apply() {
    let bytes = json!(bindproxy_operator::crd::crd().unwrap()).to_string().len();
    assert!(bytes < 250 * 1024, "{bytes}");
}
