//! Detects missing prerequisites, so that the tests which need them show as ignored instead of passing without a run:
//! `#[cfg_attr(lacks = "history", ignore = "needs the history of git")]`.

use std::env;
use std::process::Command;

fn main() {
    println!(
        r#"cargo::rustc-check-cfg=cfg(lacks, values("history", "cluster", "own_cluster", "injection", "second_node"))"#
    );
    println!("cargo::rustc-check-cfg=cfg(e2e_full)");
    println!("cargo::rustc-env=TARGET_TRIPLE={}", env::var("TARGET").unwrap_or_default());

    println!("cargo::rerun-if-changed=releases");
    if !has_all_releases() {
        println!(r#"cargo::rustc-cfg=lacks="history""#);
        // `git fetch --unshallow` removes this file.
        if std::path::Path::new("../.git/shallow").exists() {
            println!("cargo::rerun-if-changed=../.git/shallow");
        }
    }

    // Read these environment variables only for the Kubernetes tests, so that changing them does not rebuild the other
    // test suites.
    if env::var_os("CARGO_FEATURE_KUBERNETES").is_some() {
        for lacking in variable("BINDPROXY_E2E_LACKS").split_whitespace() {
            println!(r#"cargo::rustc-cfg=lacks="{lacking}""#);
        }
        if variable("BINDPROXY_E2E_FULL") == "1" {
            println!("cargo::rustc-cfg=e2e_full");
        }
    }
}

/// Returns false in a source archive and in a shallow clone.
fn has_all_releases() -> bool {
    let commits = include_str!("releases").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let answer = Command::new("git").args(["rev-list", "--no-walk"]).args(commits).output();
    answer.is_ok_and(|answer| answer.status.success())
}

fn variable(name: &str) -> String {
    println!("cargo::rerun-if-env-changed={name}");
    env::var(name).unwrap_or_default()
}
