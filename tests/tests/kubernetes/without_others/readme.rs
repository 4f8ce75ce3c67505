//! Runs the commands of docs/quick-start.md.

use std::process::Command;

use bindproxy_tests::kubernetes::cluster::{program, repository};
use bindproxy_tests::kubernetes::{Namespace, alone_with_namespace, cluster, figures, installation};
use bindproxy_tests::process;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::Stopwatch;

const PAGE: &str = "docs/quick-start.md";
const PREVENTED: &str = "bindproxy_lockout_attempts_prevented_total ";

#[test]
fn the_quick_start_keeps_the_account_unlocked_and_prints_what_the_page_shows() {
    alone_with_namespace("readme", |namespace| {
        installation::uninstalled_during(cluster(), || follow(namespace));
    });
}

fn follow(namespace: &Namespace) {
    let page = std::fs::read_to_string(repository().join(PAGE)).expect("read the page");
    let scratch = Scratch::new("readme");
    for (variable, name) in [("KUBECTL", "kubectl"), ("HELM", "helm")] {
        let tool = scratch.join(name);
        // Install this suite's programs under the names that the page uses.
        std::fs::write(&tool, format!("#!/bin/sh\nexec {} \"$@\"\n", program(variable, name).display()))
            .expect("write");
        process::run(Command::new("chmod").arg("+x").arg(tool));
    }
    let path = format!("{}:{}", scratch.path().display(), std::env::var("PATH").unwrap_or_default());
    let kubeconfig = bindproxy_tests::kubernetes::cluster::kubeconfig().expect("a cluster");
    let watch = Stopwatch::start();
    let (status, output) = process::outcome(
        Command::new("bash")
            .args(["-e", "-c", &commands(&page, namespace)])
            .current_dir(repository())
            .env("PATH", path)
            .env("KUBECONFIG", kubeconfig),
    );
    println!("{output}");
    assert!(status.success(), "a command has failed:\n{output}");
    figures::record_seconds("quick start: all commands of the page", watch.elapsed());

    for line in blocks(&page, "").flat_map(str::lines) {
        assert!(output.contains(line), "{line:?} is not in\n{output}");
    }
    assert_eq!(output.matches("an old password").count(), 1, "in the directory's log:\n{output}");
    assert!(output.contains("uid=alice,ou=people,dc=example,dc=org"), "among the offenders:\n{output}");
    let prevented: Vec<u32> = output.lines().filter_map(|line| line.strip_prefix(PREVENTED)?.parse().ok()).collect();
    assert_eq!((prevented.len(), prevented.iter().sum()), (3, 19), "{output}");
}

/// Returns the page's code blocks in this `language`. Blocks that show output have no language.
fn blocks<'a>(page: &'a str, language: &'a str) -> impl Iterator<Item = &'a str> {
    page.split("```").skip(1).step_by(2).filter_map(move |block| block.strip_prefix(language)?.strip_prefix('\n'))
}

/// Returns the commands of the page for the test's own namespace. The cluster has the images already.
fn commands(page: &str, namespace: &Namespace) -> String {
    let commands: String = blocks(page, "sh").filter(|block| !block.contains("make images")).collect();
    let name = namespace.name();
    let changes = [
        ("kubectl create namespace mail\n", String::new()),
        ("-n mail ", format!("-n {name} ")),
        ("/namespaces/mail/", format!("/namespaces/{name}/")),
        // The CRD is left over from the Helm release that was uninstalled (docs/install.md).
        ("--create-namespace --wait", "--create-namespace --wait --take-ownership --force-conflicts".to_owned()),
    ];
    changes.iter().fold(commands, |commands, (from, to)| {
        assert!(commands.contains(from), "{PAGE} has no {from:?} any more:\n{commands}");
        commands.replace(from, to)
    })
}
