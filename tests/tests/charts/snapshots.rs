//! What the charts render, word for word, with both Helm versions.

use std::path::PathBuf;

use crate::generated::compare;
use crate::helm::{Chart, Helm, answer, documents, path, root, value_files};

/// Truncates a long document that is generated from another committed file, at a place that depends on its kind.
///
/// The source file contains the rest, and other tests check what the template does with it.
fn cut(document: &str) -> String {
    let at = if document.contains("\nkind: CustomResourceDefinition\n") || document.contains("\nkind: PrometheusRule\n")
    {
        document.find("\nspec:\n")
    } else if document.contains("\n  bindproxy.json: |\n") {
        document.find("\n  bindproxy.json: |\n")
    } else {
        None
    };
    match at {
        Some(at) => format!("{}\n# cut here", &document[..at]),
        None => document.to_owned(),
    }
}

/// Renders a chart in the form of its committed snapshot. Both Helm versions must give the same result.
fn snapshot(chart: Chart, arguments: &[&str]) -> String {
    let [four, three] = Helm::ALL.map(|helm| {
        let manifests = helm.template(chart, arguments).unwrap_or_else(|error| panic!("{helm:?}: {error}"));
        documents(&manifests).iter().map(|document| cut(document)).collect::<Vec<_>>()
    });
    assert_eq!(four.len(), three.len(), "the Helms render different numbers of objects");
    for (four, three) in four.iter().zip(&three) {
        assert_eq!(four, three, "the Helms render different objects");
    }
    four.join("\n---\n") + "\n"
}

fn snapshot_file(name: &str) -> PathBuf {
    root().join("tests/tests/charts/snapshots").join(format!("{name}.yaml"))
}

#[test]
fn the_rendered_charts_match_the_committed_snapshots() {
    let mut wanted = vec![snapshot_file("crds")];
    compare(&snapshot_file("crds"), &snapshot(Chart::Crds, &[]));
    for values in value_files() {
        let file = snapshot_file(values.file_stem().unwrap().to_str().unwrap());
        compare(&file, &snapshot(Chart::Operator, &["-f", path(&values)]));
        wanted.push(file);
    }
    wanted.sort();
    let mut committed: Vec<PathBuf> =
        std::fs::read_dir(snapshot_file("x").parent().unwrap()).unwrap().map(|entry| entry.unwrap().path()).collect();
    committed.sort();
    assert_eq!(committed, wanted, "a snapshot without its value file");
}

#[test]
fn the_charts_pass_helm_lint() {
    for helm in Helm::ALL {
        let crds = Chart::Crds.folder();
        answer(&helm.run(&["lint", "--strict", path(&crds)])).unwrap_or_else(|error| panic!("{helm:?}: {error}"));
        for values in value_files() {
            let folder = Chart::Operator.folder();
            let output = helm.run(&["lint", "--strict", path(&folder), "-f", path(&values)]);
            assert!(output.status.success(), "{helm:?} {values:?}: {output:?}");
        }
    }
}

#[test]
fn a_packaged_chart_renders_the_same_as_its_folder() {
    let scratch = tempfile::tempdir().unwrap();
    for chart in Chart::ALL {
        let folder = chart.folder();
        answer(&Helm::Four.run(&["package", path(&folder), "-d", path(scratch.path())])).unwrap();
        let package = scratch.path().join(format!("{}-{}.tgz", chart.name(), env!("CARGO_PKG_VERSION")));
        let render = |what: &str| {
            answer(&Helm::Four.run(&["template", "x", what, "--kube-version", "1.36.2"]))
                .unwrap_or_else(|e| panic!("{e}"))
        };
        assert_eq!(render(path(&package)), render(path(&folder)), "{}", chart.name());
    }
}
