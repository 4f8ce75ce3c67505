//! Manifests that rely on the previous release's defaults for listeners, each managed with another tool.

use serde_json::{Value, json};

use bindproxy_tests::kubernetes::Namespace;
use bindproxy_tests::scratch::Scratch;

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
    pub(super) fn install(namespace: &'a Namespace) -> Self {
        let mut this = Self { namespace, folder: Scratch::new("manifests"), applied: Vec::new() };
        for (tool, command) in TOOLS {
            for (form, listeners) in [("none", None), ("short", Some(json!([{"name": "ldap", "port": 389}])))] {
                let name = format!("{tool}-{form}");
                let mut spec = json!({"replicas": 0, "upstreams": [{"name": "dc1", "host": "dc1.invalid"}]});
                spec.as_object_mut().unwrap().extend(listeners.map(|listeners| ("listeners".to_owned(), listeners)));
                let api = "bindproxy.io/v1alpha1";
                let manifest =
                    json!({"apiVersion": api, "kind": "BindProxy", "metadata": {"name": name}, "spec": spec});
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
