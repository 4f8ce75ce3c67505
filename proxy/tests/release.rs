//! `deploy/project.sh` changes the version and the addresses of the project in every file that contains them.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use tempfile::TempDir;

/// The files that a release depends on, in a git repository of their own.
struct Project(TempDir);

impl Project {
    fn new() -> Self {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
        let project = Self(tempfile::tempdir().unwrap());
        let files = [".github", "Cargo.toml", "CHANGELOG.md", "README.md", "charts", "deploy", "docs"];
        let mut copy = Command::new("cp");
        copy.arg("-r").args(files.map(|file| root.join(file))).arg(project.0.path());
        assert!(copy.status().unwrap().success());
        project.run("git", &["init", "--quiet"]);
        project.run("git", &["add", "."]);
        project
    }

    fn output(&self, program: &str, arguments: &[&str]) -> Output {
        Command::new(program).args(arguments).current_dir(self.0.path()).output().unwrap()
    }

    fn run(&self, program: &str, arguments: &[&str]) -> String {
        let output = self.output(program, arguments);
        assert!(output.status.success(), "{program} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// The lines that contain the text, without those of the changelog and of the script itself.
    fn lines_with(&self, text: &str) -> String {
        let files = [".", ":!CHANGELOG.md", ":!deploy/project.sh"];
        let output = self.output("git", &[&["grep", "--fixed-strings", "-e", text, "--"], &files[..]].concat());
        String::from_utf8(output.stdout).unwrap()
    }
}

#[test]
fn a_version_change_updates_charts_images_and_documents() {
    let project = Project::new();
    let registry = project.run("deploy/project.sh", &["registry"]);
    let image = |version: &str| format!("{}/bindproxy:{version}", registry.trim());
    assert_ne!(project.lines_with(&image(env!("CARGO_PKG_VERSION"))), "");

    project.run("deploy/project.sh", &["--release", "98.7.6"]);
    assert_eq!(project.run("deploy/project.sh", &["version"]), "98.7.6\n");
    assert_eq!(project.lines_with(&image(env!("CARGO_PKG_VERSION"))), "");
    for chart in ["bindproxy-crds", "bindproxy-operator"] {
        let text = fs::read_to_string(project.0.path().join(format!("charts/{chart}/Chart.yaml"))).unwrap();
        assert!(text.contains("\nversion: 98.7.6\nappVersion: \"98.7.6\"\n"), "{text}");
    }
}

#[test]
fn moving_the_repository_and_registry_updates_every_file() {
    let project = Project::new();
    let old = ["repository", "registry"].map(|name| project.run("deploy/project.sh", &[name]).trim().to_owned());
    let new = ["https://git.example/acme/ldap", "registry.example/acme"];
    project.run("deploy/project.sh", &["--move", new[0], new[1]]);
    for (old, new) in old.iter().zip(new) {
        assert_eq!(project.lines_with(old), "");
        assert_ne!(project.lines_with(new), "");
    }
    assert!(project.lines_with("@acme/").starts_with(".github/CODEOWNERS:"));
}

#[test]
fn release_notes_are_produced_only_for_the_tag_of_the_current_version() {
    let project = Project::new();
    project.run("deploy/project.sh", &["--release", "98.7.6"]);
    let refusal = |tag: &str| {
        let output = project.output("deploy/project.sh", &["notes", tag]);
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(refusal("v98.7.5").contains("the tag of version 98.7.6 is v98.7.6, not v98.7.5"));
    assert!(refusal("v98.7.6").contains("CHANGELOG.md has no section for 98.7.6"));

    let changelog = "# Changelog\n\n## [98.7.6] - 2030-01-01\n### Added\n\n- This.\n\n## [98.7.5]\n- That.\n";
    fs::write(project.0.path().join("CHANGELOG.md"), changelog).unwrap();
    assert_eq!(project.run("deploy/project.sh", &["notes", "v98.7.6"]), "### Added\n\n- This.\n");
}
