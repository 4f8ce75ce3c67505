//! Manifests that rely on the defaults of 0.9.0 for listeners, each managed with another tool.

use serde_json::{Value, json};

use bindproxy_tests::kubernetes::Namespace;
use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::kubectl::{kubectl, kubectl_with_input};
use bindproxy_tests::releases;
use bindproxy_tests::scratch::Scratch;

use super::helm_release::CRD;
use super::sidecars::wiki::shell;

/// The name of each deployment tool, and its command that applies the chart or the file in `$folder`.
const TOOLS: [(&str, &str); 4] = [
    ("apply", "kubectl apply -f $folder/templates"),
    ("server-side", "kubectl apply --server-side -f $folder/templates"),
    ("replace", "kubectl create -f $folder/templates 2>/dev/null || kubectl replace -f $folder/templates"),
    ("helm", "helm upgrade --install -n $NAMESPACE $folder ./$folder"),
];

pub(super) struct OldManifests<'a> {
    namespace: &'a Namespace,
    folder: Scratch,
    /// The name of each BindProxy, the command that applies it, and the listeners that the API server has stored for
    /// it.
    applied: Vec<(String, String, Value)>,
}

impl<'a> OldManifests<'a> {
    /// Leaves the schema of 0.9.0 in the CRD, so the caller must install a chart afterwards.
    pub(super) fn install(namespace: &'a Namespace) -> Self {
        let mut this = Self { namespace, folder: Scratch::new("manifests"), applied: Vec::new() };
        this.restore_first_schema();
        for (tool, command) in TOOLS {
            for (form, listeners) in [("none", None), ("short", Some(json!([{"name": "ldap", "port": 389}])))] {
                let name = format!("{tool}-{form}");
                let mut spec = json!({"replicas": 0, "upstreams": [{"name": "dc1", "host": "dc1.invalid"}]});
                spec.as_object_mut().unwrap().extend(listeners.map(|listeners| ("listeners".to_owned(), listeners)));
                let manifest = manifest(&name, &spec);
                std::fs::create_dir_all(this.folder.join(&format!("{name}/templates"))).unwrap();
                this.folder.write(&format!("{name}/templates/bindproxy.yaml"), format!("---\n{manifest:#}"));
                this.folder.write(&format!("{name}/Chart.yaml"), "{apiVersion: v2, name: old, version: 1.0.0}");
                let command = format!("folder={name}; {command}");
                shell(namespace, &this.folder, &command);
                let listeners = this.listeners(&name);
                assert_eq!((&listeners[0]["port"], &listeners[0]["tls"]), (&json!(389), &json!("Disabled")));
                this.applied.push((name, command, listeners));
            }
        }
        this
    }

    fn restore_first_schema(&self) {
        let text = releases::all()[0].file("charts/bindproxy-crds/manifests/bindproxies.yaml");
        let definition: Value = serde_saphyr::from_str(&text).unwrap();
        let patch = json!({"spec": {"versions": definition["spec"]["versions"]}});
        let patch = self.folder.write("definition.json", patch.to_string());
        let answer = kubectl(&["patch", "crd", CRD, "--type=merge", "--patch-file", patch.to_str().unwrap()]);
        assert!(answer.done, "{}", answer.errors);

        // The API server takes a moment to use the changed schema.
        let spec = json!({"upstreams": [{"name": "dc1", "host": "dc1.invalid"}]});
        let trial = manifest("trial", &spec).to_string();
        let port = "--output=jsonpath={.spec.listeners[0].port}";
        let create = ["create", "--namespace", self.namespace.name(), "--dry-run=server", "--filename=-", port];
        self.namespace.until("the defaults of 0.9.0", PATIENCE, || {
            (kubectl_with_input(&create, &trial).output.trim() == "389").then_some(())
        });
    }

    /// Applies each manifest again, and expects unchanged listeners. A tool whose request would drop a stored field is
    /// rejected, with a message that shows the YAML to add.
    pub(super) fn expect_no_changed_listener(&self) {
        for (name, command, listeners) in &self.applied {
            let printed = shell(self.namespace, &self.folder, &format!("({command}) 2>&1 || echo rejected"));
            let is_rejected = name == "apply-short" || name.starts_with("replace");
            assert_eq!(printed.contains("rejected\n"), is_rejected, "{name}: {printed}");
            assert_eq!(printed.contains("tls: Disabled"), is_rejected, "{name}: {printed}");
            assert_eq!(&self.listeners(name), listeners, "{name}");
        }
    }

    fn listeners(&self, name: &str) -> Value {
        json!(self.namespace.proxies(name).get().spec.listeners)
    }
}

fn manifest(name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "bindproxy.io/v1alpha1", "kind": "BindProxy", "metadata": {"name": name}, "spec": spec})
}
