//! The generated files in the repository are up to date.

use std::fs;
use std::path::Path;

use bindproxy_operator::crd;

fn assert_up_to_date(file: &str, expected: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(file);
    let committed = fs::read_to_string(path).unwrap_or_default();
    assert!(committed == expected, "{file} is older than the types of a BindProxy: run `make generate` and commit it");
}

#[test]
fn both_charts_contain_the_current_crd() {
    let text = crd::crd_text().unwrap();
    assert_up_to_date("charts/bindproxy-crds/manifests/bindproxies.yaml", &text);
    assert_up_to_date("charts/bindproxy-operator/manifests/bindproxies.yaml", &text);
}

#[test]
fn the_reference_page_is_up_to_date() {
    let page = crd::reference_text().unwrap();
    assert_up_to_date("docs/reference.md", &page);
    for expected in [
        "## spec.upstreams[].tls\n",
        "\n\n- [`upstreams`](#specupstreams): ",
        "- [`ttlSeconds`](configuration.md#cachettlseconds): integer, 1 to 31622400. Default: `900`.\n",
        "- [`tls`](#specupstreamstls): object.\n",
        "### cluster.port\n\n`port`: integer, 1024 to 65535. Default: `7946`. *Replaces the pods.*\n\nThe port for ",
        "### listeners[].port\n\n`port`: integer, 1 to 65535. **Required.**",
        "### status.readyReplicas\n",
        "metadata.name must be 40 characters or fewer",
    ] {
        assert!(page.contains(expected), "{expected:?} is missing");
    }
}
