//! The operator's own pods, the pods of `helm test`, and what Helm's notes say after an install.

use serde_json::{Value, json};

use crate::helm::{Chart, Helm, NAMESPACE, RELEASE, answer, objects, of_kind, only, path, value_files};

fn rendered(arguments: &[&str]) -> Vec<Value> {
    objects(&Helm::Four.template(Chart::Operator, arguments).unwrap_or_else(|error| panic!("{error}")))
}

fn set(sets: &[&str]) -> Vec<Value> {
    rendered(&sets.iter().flat_map(|set| ["--set", *set]).collect::<Vec<_>>())
}

fn container(objects: &[Value]) -> Value {
    only(objects, "Deployment")["spec"]["template"]["spec"]["containers"][0].clone()
}

/// The value of `--name=value` among the operator's arguments.
fn argument(objects: &[Value], name: &str) -> Option<String> {
    let container = container(objects);
    let arguments = container["args"].as_array().unwrap().iter().map(|argument| argument.as_str().unwrap().to_owned());
    let prefix = format!("--{name}=");
    let all: Vec<String> = arguments.filter_map(|argument| argument.strip_prefix(&prefix).map(str::to_owned)).collect();
    assert!(all.len() <= 1, "{name} is given twice: {all:?}");
    all.into_iter().next()
}

#[test]
fn the_chart_values_set_the_operator_and_proxy_images() {
    let objects = set(&[
        "image.repository=example.org/o,image.tag=v7,image.pullPolicy=Never",
        "proxyImage.repository=example.org/p,proxyImage.tag=,proxyImage.pullPolicy=Always",
    ]);
    assert_eq!(container(&objects)["image"], "example.org/o:v7");
    assert_eq!(container(&objects)["imagePullPolicy"], "Never");
    let own_version = format!("example.org/p:{}", env!("CARGO_PKG_VERSION"));
    assert_eq!(argument(&objects, "proxy-image").as_deref(), Some(own_version.as_str()));
    assert_eq!(argument(&objects, "proxy-image-pull-policy").as_deref(), Some("Always"));

    let digest = format!("sha256:{}", "0a".repeat(32));
    let objects = set(&[&format!("image.digest={digest},proxyImage.digest={digest}")]);
    assert_eq!(container(&objects)["image"], format!("ghcr.io/bindproxy/bindproxy-operator@{digest}"));
    assert_eq!(argument(&objects, "proxy-image"), Some(format!("ghcr.io/bindproxy/bindproxy@{digest}")));
}

#[test]
fn the_chart_values_set_the_command_line_arguments_of_the_operator() {
    assert_eq!(argument(&set(&[]), "address").as_deref(), Some("[::]:9390"), "probes may come over IPv6");
    let objects = set(&["watchNamespaces={mail,wiki}", "metrics.bindAddress=0.0.0.0", "metrics.port=9000"]);
    assert_eq!(argument(&objects, "watch-namespaces").as_deref(), Some("mail,wiki"));
    assert_eq!(argument(&objects, "address").as_deref(), Some("0.0.0.0:9000"));
    assert_eq!(container(&objects)["ports"][0]["containerPort"], 9000);
    assert_eq!(argument(&set(&[]), "watch-namespaces"), None);
    // The Role must name the leader election Lease that the operator is told to use.
    let objects = set(&["fullnameOverride=other"]);
    assert_eq!(argument(&objects, "lease-name").as_deref(), Some("other"));
    assert_eq!(only(&objects, "Role")["rules"][1]["resourceNames"], json!(["other"]));
}

/// Asserts the restricted profile of Pod Security, and in addition a read-only root file system and no unneeded token.
#[track_caller]
fn restricted(pod: &Value) {
    let of = |container: &Value, name: &str| match &container["securityContext"][name] {
        Value::Null => pod["securityContext"][name].clone(),
        own => own.clone(),
    };
    for container in pod["containers"].as_array().unwrap() {
        assert_eq!(of(container, "allowPrivilegeEscalation"), false);
        assert_eq!(of(container, "capabilities"), json!({"drop": ["ALL"]}));
        assert_eq!(of(container, "runAsNonRoot"), true);
        assert_eq!(of(container, "runAsUser"), Value::Null, "OpenShift assigns it");
        assert_eq!(of(container, "seccompProfile"), json!({"type": "RuntimeDefault"}));
        assert_eq!(of(container, "readOnlyRootFilesystem"), true);
        assert!(
            container["resources"]["requests"].is_object() && container["resources"]["limits"]["memory"].is_string()
        );
    }
    assert_eq!(pod["enableServiceLinks"], false);
    assert_eq!(pod["nodeSelector"]["kubernetes.io/os"], "linux");
}

#[test]
fn every_pod_of_the_chart_meets_the_restricted_pod_security_profile() {
    for values in value_files() {
        let objects = rendered(&["-f", path(&values)]);
        let operator = &only(&objects, "Deployment")["spec"]["template"]["spec"];
        restricted(operator);
        assert_eq!(operator["automountServiceAccountToken"], true);
        assert_eq!(only(&objects, "ServiceAccount")["automountServiceAccountToken"], false);
        for pod in of_kind(&objects, "Pod") {
            restricted(&pod["spec"]);
            assert_eq!(pod["spec"]["automountServiceAccountToken"], false);
        }
    }
}

#[test]
fn selectors_match_the_pods_even_with_custom_common_labels() {
    let labels = r"commonLabels.app\.kubernetes\.io/name=mine";
    let objects = set(&[labels, "networkPolicy.enabled=true", "podDisruptionBudget.enabled=true"]);
    let deployment = only(&objects, "Deployment");
    let pod = &deployment["spec"]["template"]["metadata"]["labels"];
    let selectors = [
        &deployment["spec"]["selector"]["matchLabels"],
        &only(&objects, "Service")["spec"]["selector"],
        &only(&objects, "PodDisruptionBudget")["spec"]["selector"]["matchLabels"],
        &only(&objects, "NetworkPolicy")["spec"]["podSelector"]["matchLabels"],
    ];
    for selector in selectors {
        assert_eq!(
            *selector,
            json!({"app.kubernetes.io/name": "bindproxy-operator", "app.kubernetes.io/instance": RELEASE})
        );
        for (key, value) in selector.as_object().unwrap() {
            assert_eq!(&pod[key], value);
        }
    }
}

#[test]
fn the_crds_keep_value_controls_the_helm_resource_policy_annotation() {
    for chart in Chart::ALL {
        let crd = |arguments: &[&str]| {
            let objects = objects(&Helm::Four.template(chart, arguments).unwrap());
            only(&objects, "CustomResourceDefinition").clone()
        };
        assert_eq!(crd(&[])["metadata"]["annotations"]["helm.sh/resource-policy"], "keep");
        let loose = crd(&["--set", "crds.keep=false"]);
        assert_eq!(loose["metadata"]["annotations"]["helm.sh/resource-policy"], Value::Null);
        // The chart's template may add to the CRD manifest, but must change nothing in it.
        let manifest = std::fs::read_to_string(chart.folder().join("manifests/bindproxies.yaml")).unwrap();
        let manifest: Value = serde_saphyr::from_str(&manifest).unwrap();
        assert_eq!(loose["spec"], manifest["spec"]);
    }
    assert_eq!(of_kind(&set(&["crds.install=false"]), "CustomResourceDefinition"), Vec::<&Value>::new());
}

#[test]
fn helm_test_checks_every_proxy_whose_certificate_it_can_verify() {
    let everything = value_files().into_iter().find(|file| file.ends_with("everything.yaml")).unwrap();
    let objects = rendered(&["-f", path(&everything)]);
    let pods = of_kind(&objects, "Pod");
    let arguments: Vec<&Value> = pods.iter().map(|pod| &pod["spec"]["containers"][0]["args"]).collect();
    assert_eq!(
        arguments,
        [
            &json!(["probe", "--ldap", "corp.mail.svc:636", "--tls", "--ca", "/etc/bindproxy/ca/ca.crt"]),
            &json!(["probe", "--ldap", "old.mail.svc:3389"])
        ]
    );
    assert_eq!(pods[0]["metadata"]["namespace"], "mail");
    assert_eq!(pods[0]["spec"]["volumes"][0]["configMap"]["name"], "corp-server-ca");
    for pod in pods {
        assert_eq!(pod["metadata"]["annotations"]["helm.sh/hook"], "test");
    }
    assert_eq!(of_kind(&set(&["tests.enabled=false", "tests.ldap={a.b.svc:389}"]), "Pod"), Vec::<&Value>::new());
}

#[test]
fn helm_test_leaves_out_only_the_listeners_that_need_a_proxy_protocol_header() {
    for (proxy_protocol, pods) in [
        (json!({"mode": "Disabled"}), 1),
        (json!({"trustedCIDRs": ["10.0.0.0/8"]}), 1),
        (json!({}), 1),
        (json!(null), 1),
        (json!({"mode": "V1", "trustedCIDRs": ["10.0.0.0/8"]}), 0),
        (json!({"mode": "V2", "trustedCIDRs": ["10.0.0.0/8"]}), 0),
    ] {
        let listeners = json!([{"name": "ldap", "port": 389, "proxyProtocol": proxy_protocol}]);
        let spec = json!({"listeners": listeners, "upstreams": [{"name": "dc1", "host": "dc1.corp.example"}]});
        let objects = rendered(&["--set-json", &format!("bindProxies.corp.spec={spec}")]);
        assert_eq!(of_kind(&objects, "Pod").len(), pods, "{proxy_protocol}");
    }
}

/// Returns the notes that Helm prints after an install for the namespace `mail`, and the object that they suggest
/// applying.
pub(crate) fn notes() -> (String, Value) {
    // Helm 3 contacts a cluster even for a client-side dry run.
    let folder = Chart::Operator.folder();
    let mut arguments = vec!["install", RELEASE, path(&folder), "--namespace", NAMESPACE, "--dry-run=client"];
    arguments.extend(["--set", "watchNamespaces={mail}"]);
    let printed = answer(&Helm::Four.run(&arguments)).unwrap_or_else(|error| panic!("{error}"));
    let (_, notes) = printed.split_once("NOTES:").unwrap();
    let (_, example) = notes.split_once("<<'YAML'\n").unwrap();
    (notes.to_owned(), serde_saphyr::from_str(example.split_once("\nYAML\n").unwrap().0).unwrap())
}

#[test]
fn the_install_notes_give_the_commands_to_wait_for_a_proxy_forward_its_port_and_log_in() {
    let (notes, example) = notes();
    assert_eq!(example["kind"], "BindProxy");
    assert_eq!(example["metadata"]["namespace"], "mail");
    for command in [
        "kubectl wait -n mail bindproxy/corp",
        "service/corp 3636:636",
        "ldapwhoami ",
        "/metrics",
        "docs/going-live-kubernetes.md",
    ] {
        assert!(notes.contains(command), "{command}: {notes}");
    }
}

#[test]
fn the_install_notes_explain_the_service_account_secret_and_sidecar_mode() {
    let (notes, example) = notes();
    let secret = example["spec"]["directory"]["credentialsSecretRef"]["name"].as_str().unwrap();
    for part in
        [&format!("kubectl create secret generic {secret} -n mail"), "mode: Sidecar", "sidecarInjection.enabled"]
    {
        assert!(notes.contains(part), "{part}: {notes}");
    }
}
