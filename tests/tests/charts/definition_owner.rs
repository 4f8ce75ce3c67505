//! The CRD chart and the operator chart as two Helm releases: each object has one owner, and BindProxies outlive both.
//!
//! The charts are copies with their own API group, so that the CRD of the other tests is not affected.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use bindproxy_tests::{process, wait};
use serde_json::Value;

use crate::api_server::Server;
use crate::helm::{Chart, Helm, path};

const PATIENCE: Duration = Duration::from_secs(60);

/// Copies of both charts, with a CRD in their own API group.
struct Charts {
    folder: tempfile::TempDir,
    group: String,
}

impl Charts {
    fn with_group(group: String) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for chart in Chart::ALL {
            process::run(Command::new("cp").arg("-r").arg(chart.folder()).arg(folder.path()));
        }
        let charts = Self { folder, group };
        charts.rename(&charts.of(Chart::Crds).join("manifests/bindproxies.yaml"));
        charts.rename(&charts.of(Chart::Operator).join("manifests/bindproxies.yaml"));
        charts.rename(&charts.of(Chart::Operator).join("templates/NOTES.txt"));
        charts
    }

    fn rename(&self, file: &Path) {
        let text = fs::read_to_string(file).unwrap();
        let renamed = text
            .replace("bindproxies.bindproxy.io", &self.definition())
            .replace("group: bindproxy.io", &format!("group: {}", self.group));
        assert_ne!(renamed, text, "{}", file.display());
        fs::write(file, renamed).unwrap();
    }

    fn of(&self, chart: Chart) -> PathBuf {
        self.folder.path().join(chart.name())
    }

    fn definition(&self) -> String {
        format!("bindproxies.{}", self.group)
    }
}

/// Returns the release that owns the CRD, and the chart that wrote it last.
fn owner(server: &Server, definition: &str) -> (String, String) {
    let definition: Value =
        serde_json::from_str(&server.kubectl(&["get", "crd", definition, "-o", "json"], "").unwrap()).unwrap();
    let metadata = &definition["metadata"];
    let release = metadata["annotations"]["meta.helm.sh/release-name"].as_str().unwrap().to_owned();
    (release, metadata["labels"]["helm.sh/chart"].as_str().unwrap().to_owned())
}

fn has(release: &str, chart: Chart) -> (String, String) {
    (release.to_owned(), format!("{}-{}", chart.name(), env!("CARGO_PKG_VERSION")))
}

#[test]
#[cfg_attr(lacks = "cluster", ignore = "needs a cluster")]
fn the_crd_chart_can_be_installed_first_and_its_helm_release_keeps_ownership_of_the_crd() {
    for helm in Helm::ALL {
        let mut server = Server::new();
        let name = format!("helm-{helm:?}").to_lowercase();
        let charts = Charts::with_group(format!("{name}-{}.example", std::process::id()));
        let definition = charts.definition();
        server.made.push(("crd", definition.clone()));
        let namespace = server.namespace(&name, &[]);
        let run = |action: &str, release: &str, chart: Option<Chart>, values: &[&str]| {
            let folder = chart.map(|chart| charts.of(chart));
            let mut arguments = vec![action, release, "--namespace", &namespace];
            arguments.extend(folder.as_deref().map(path));
            arguments.extend(values);
            helm.on_cluster(&arguments).unwrap_or_else(|error| panic!("{helm:?} {action} {release}: {error}"))
        };
        // No running operator is needed to see which release owns which object.
        let idle = ["--set", "operator.replicas=0,rbac.create=false"];

        run("install", "definition", Some(Chart::Crds), &[]);
        wait::until_true("the kind", PATIENCE, || {
            let bind_proxy = format!(
                "{{apiVersion: {}/v1alpha1, kind: BindProxy, metadata: {{name: corp, namespace: {namespace}}}, \
                 spec: {{upstreams: [{{name: dc1, host: dc1.corp.example}}]}}}}",
                charts.group
            );
            server.kubectl(&["apply", "-f", "-"], &bind_proxy).is_ok()
        });
        let bind_proxy = || {
            let uid = ["get", &definition, "corp", "--namespace", &namespace, "-o", "jsonpath={.metadata.uid}"];
            server.kubectl(&uid, "").unwrap_or_else(|error| panic!("{helm:?}: the BindProxy is gone: {error}"))
        };
        let before = bind_proxy();

        let notes = run("install", "operator", Some(Chart::Operator), &idle);
        assert_eq!(owner(&server, &definition), has("definition", Chart::Crds));
        run("upgrade", "operator", Some(Chart::Operator), &idle);
        run("uninstall", "operator", None, &[]);
        assert_eq!(owner(&server, &definition), has("definition", Chart::Crds));
        run("uninstall", "definition", None, &[]);
        assert_eq!(bind_proxy(), before);

        // The Helm release of the CRD is gone. The chart's notes say how another release can adopt the CRD.
        let command =
            notes.lines().find(|line| line.starts_with("kubectl annotate crd")).expect("a command in the notes");
        let words: Vec<&str> = command.split_whitespace().skip(1).collect();
        server.kubectl(&words, "").unwrap();
        // If the chart mistook its own release for another one, the upgrade would omit the CRD, and Helm would delete
        // it.
        let unprotected = [&idle[..], &["--set", "crds.keep=false"]].concat();
        for action in ["install", "upgrade"] {
            run(action, "operator", Some(Chart::Operator), &unprotected);
            assert_eq!(owner(&server, &definition), has("operator", Chart::Operator));
        }
        assert_eq!(bind_proxy(), before);
    }
}
