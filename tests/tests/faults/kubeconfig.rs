//! The plugin for kubectl reads `KUBECONFIG` as kubectl does. Nothing listens at the address of the cluster.

use std::process::Command;

use bindproxy_tests::programs;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::{ports, process};

#[test]
fn a_missing_file_in_kubeconfig_is_skipped_and_a_broken_one_is_not() {
    const HAS_DIALLED: &str = "BindProxies cannot be listed";
    let files = Scratch::new("kubeconfig");
    let good = format!(
        "current-context: test
contexts: [{{name: test, context: {{cluster: test, user: test}}}}]
clusters: [{{name: test, cluster: {{server: 'http://{}'}}}}]
users: [{{name: test, user: {{}}}}]",
        ports::free_address()
    );
    files.write("good", good);
    files.write("empty", "");
    files.write("without-context", "current-context: ''");
    files.write("broken", "clusters: [");
    for (list, options, words) in [
        ("missing:good", &[][..], HAS_DIALLED),
        ("good::no/such/folder:", &[], HAS_DIALLED),
        ("empty:without-context:good", &[], HAS_DIALLED),
        ("missing:good", &["--context", "test"], HAS_DIALLED),
        ("missing", &[], "no kubeconfig has a current context"),
        ("broken:good", &[], "correct the kubeconfig"),
        ("good", &["--kubeconfig", "missing"], "correct the kubeconfig"),
    ] {
        let mut plugin = Command::new(programs::plugin());
        plugin.env_clear().env("KUBECONFIG", list).current_dir(files.path()).arg("status").args(options);
        let (_, output) = process::outcome(&mut plugin);
        assert!(output.contains(words), "{list} {options:?}: {output}");
    }
}
