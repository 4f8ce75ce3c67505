//! BindProxies as the API server stores them, and what the operator makes of them.

use std::collections::BTreeMap;

use bindproxy_operator::crd::{self, BindProxy};
use bindproxy_operator::identity::Identity;
use bindproxy_operator::kinds::Kinds;
use bindproxy_operator::reconcile::dereference::References;
use bindproxy_operator::reconcile::validate::validate;
use bindproxy_operator::reconcile::validated::ValidatedBindProxy;
use bindproxy_operator::settings::Defaults;
use bindproxy_tests::releases::Release;
use kube::core::{ApiResource, GroupVersionKind};
use kube_cel::{CompiledSchema, Validator, apply_defaults, compile_schema};
use serde_json::Value;

use crate::files::{documents, parsed};
use crate::schema::refusals;

/// A BindProxy, with its origin for messages.
pub(crate) type Named = (String, Value);

pub(crate) fn current_crd() -> Value {
    serde_json::to_value(crd::crd().unwrap()).unwrap()
}

pub(crate) fn released_crd(release: Release) -> Value {
    parsed(&release.file("charts/bindproxy-crds/manifests/bindproxies.yaml"))
}

pub(crate) fn schema_of(crd: &Value) -> Value {
    crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone()
}

/// Simulates how an API server with a given CRD admits a new BindProxy.
pub(crate) struct Admission {
    pub(crate) schema: Value,
    rules: CompiledSchema,
    validator: Validator,
}

impl Admission {
    pub(crate) fn of(crd: &Value) -> Self {
        let schema = schema_of(crd);
        Self { rules: compile_schema(&schema), validator: Validator::new(), schema }
    }

    /// Returns the BindProxy with its defaults, or the reasons for refusing it.
    pub(crate) fn store(&self, object: &Value) -> Result<Value, String> {
        let stored = apply_defaults(&self.schema, object);
        let refused = refusals("spec", &stored["spec"], &self.schema["properties"]["spec"]);
        if !refused.is_empty() {
            return Err(refused.join("\n"));
        }
        self.validator.validate_compiled(&self.rules, &stored, None).map_err(|errors| errors.to_string())?;
        Ok(stored)
    }
}

/// Returns the BindProxies of a release's examples and tests.
pub(crate) fn of_release(release: Release) -> Vec<Named> {
    let paths = ["deploy/examples/kubernetes", "tests/bindproxies/accepted"].map(|folder| release.files_in(folder));
    let found: Vec<_> = paths.iter().flatten().flat_map(|path| in_file(path, &release.file(path))).collect();
    assert!(found.len() >= 25, "{release} has only {} BindProxies", found.len());
    found
}

pub(crate) fn in_file(path: &str, text: &str) -> Vec<Named> {
    let objects = documents(text).into_iter().filter(|object| object["kind"] == "BindProxy");
    objects.map(|object| (path.to_owned(), object)).collect()
}

/// Validates a BindProxy in the namespace `mail`, where everything that it refers to exists.
pub(crate) fn validated(name: &str, stored: &Value) -> ValidatedBindProxy {
    let mut bind_proxy: BindProxy =
        serde_json::from_value(stored.clone()).unwrap_or_else(|error| panic!("{name}: {error}"));
    bind_proxy.metadata.namespace = Some("mail".to_owned());
    bind_proxy.metadata.uid = Some("6c1f0f0e-0000-4000-8000-000000000001".to_owned());
    bind_proxy.metadata.generation = Some(1);
    let mut config_maps: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (_, ca) in bind_proxy.spec.config_maps() {
        config_maps.entry(ca.name.clone()).or_default().push(ca.key.clone());
    }
    let certificate = ApiResource::from_gvk(&GroupVersionKind::gvk("cert-manager.io", "v1", "Certificate"));
    let kinds = Kinds { certificate: Some(certificate), ..Kinds::default() };
    let references = References { config_maps, foreign: Vec::new(), kinds };
    validate(&bind_proxy, &Identity::of(&bind_proxy).unwrap(), &references, &Defaults::for_test())
        .unwrap_or_else(|refusal| panic!("{name}: {refusal}"))
}
