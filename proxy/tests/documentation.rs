//! Checks that the files, metrics, examples and links in the documents exist and are valid.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use bindproxy::config;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace").to_owned()
}

fn document(name: &str) -> String {
    fs::read_to_string(root().join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Returns the pieces of text between backticks.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.lines().flat_map(|line| line.split('`').skip(1).step_by(2))
}

#[test]
fn every_file_that_the_architecture_names_exists() {
    let text = document("ARCHITECTURE.md");
    let named: BTreeSet<&str> = quoted(&text).filter(|word| word.ends_with(".rs") || word.ends_with('/')).collect();
    assert!(named.len() > 30, "the life of a bind alone has more files than {}", named.len());
    // The paths in the walkthrough of a bind are relative to the proxy's folders, and those in the walkthrough of a
    // BindProxy to the operator's.
    let exists = |name: &str| {
        ["proxy/src", "proxy/core/src", "operator/src", ""].iter().any(|base| root().join(base).join(name).exists())
    };
    let missing: Vec<_> = named.into_iter().filter(|name| !exists(name)).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn every_metric_that_a_document_names_exists() {
    let metrics = document("docs/metrics.md");
    let operator = document("operator/src/metrics.rs");
    let mut pages = documents_below(&root().join("docs"));
    pages.extend(["README.md", "CHANGELOG.md", "deploy/examples/prometheus/alerts.yaml"].map(|name| root().join(name)));
    for page in pages {
        let text = fs::read_to_string(&page).expect("a page");
        let words = text.split(|c: char| !(c.is_ascii_lowercase() || c == '_'));
        // A word that ends with `_` is the beginning of several names.
        for word in words.filter(|word| word.starts_with("bindproxy_") && !word.ends_with('_')) {
            let word = word.trim_end_matches("_bucket");
            let exists = metrics.contains(&format!("`{word}`")) || operator.contains(&format!("\"{word}\""));
            assert!(exists, "{}: {word}", page.display());
        }
    }
}

#[test]
fn the_reference_of_the_configuration_is_current() {
    let page = config::reference_text();
    assert!(document("docs/configuration.md") == page, "docs/configuration.md is stale: run `make generate`");
    for told in [
        "\n## relays[].targets[].tls\n",
        "\n### cache.ttlSeconds\n\n`ttlSeconds`: integer, 1 to 31622400. Default: `900`.\n\nHow long ",
        "\n- [`listeners`](#listeners): list of mapping. **Required.** *Needs a restart.* The addresses ",
        "\n### upstreams[].tls.caFile\n\n`caFile`: string.\n",
        "\n- `Shadow`: Forward every bind",
    ] {
        assert!(page.contains(told), "{told:?} is missing");
    }
    assert!(!page.contains(": .") && !page.contains("list of ."), "a type is missing");
}

#[test]
fn an_option_links_to_the_configuration_reference_only_if_it_has_the_same_description_there() {
    let description = "The port of the syslog server.";
    let link = config::reference_link("audit.output.syslog.port", description);
    assert_eq!(link.as_deref(), Some("configuration.md#auditoutputsyslogport"));
    assert_eq!(config::reference_link("upstreams[].port", description), None);
    assert_eq!(config::reference_link("replicas", description), None);
}

#[test]
fn the_configuration_of_the_getting_started_tutorial_is_valid() {
    let text = document("docs/getting-started.md");
    let url = "ldap://127.0.0.1:10389";
    assert!(text.contains(&format!("bindproxy init {url} ")));
    assert!(document("docs/try/openldap.sh").contains(url));
    let (before, _) = text.split_once("' >>bindproxy.yaml").expect("the line that the page adds");
    let (_, added) = before.rsplit_once("echo '").expect("its start");
    let yaml = format!(
        "listeners: [{{name: ldap, address: \"127.0.0.1:3389\"}}]\n\
         upstreams: [{{name: openldap, host: 127.0.0.1}}]\n{added}"
    );
    let loaded = config::load_text(&yaml, Path::new(".")).expect("a good configuration");
    let page = loaded.config.status_page.expect("the walk ends at the status page");
    assert!(text.contains(&format!("<http://localhost:{}>", page.address.port())));
}

#[test]
fn the_example_sources_section_in_every_applications_guide_is_valid() {
    let pages: Vec<PathBuf> = fs::read_dir(root().join("docs/applications"))
        .expect("the pages")
        .map(|page| page.expect("a page").path())
        .filter(|page| !page.ends_with("README.md"))
        .collect();
    assert!(pages.len() >= 7, "{pages:?}");
    for page in pages {
        let text = fs::read_to_string(&page).expect("a page");
        let (_, rest) = text.split_once("```yaml\nsources:\n").unwrap_or_else(|| panic!("{}", page.display()));
        let (sources, _) = rest.split_once("```").expect("its end");
        let yaml = format!(
            "listeners: [{{name: ldap, address: \"127.0.0.1:3389\"}}]\n\
             upstreams: [{{name: openldap, host: 127.0.0.1}}]\nsources:\n{sources}"
        );
        let loaded =
            config::load_text(&yaml, Path::new(".")).unwrap_or_else(|error| panic!("{}: {error}", page.display()));
        let hint = loaded.config.sources[0].hint.as_deref().expect("a hint");
        assert!(hint.contains("{login}"), "{}: {hint}", page.display());
    }
}

/// Returns the Markdown files in and below `folder`, without those of builds and of git.
fn documents_below(folder: &Path) -> Vec<PathBuf> {
    let mut documents = Vec::new();
    for entry in fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry")) {
        let path = entry.path();
        if entry.file_type().expect("its type").is_dir() && !path.ends_with("target") && !path.ends_with(".git") {
            documents.extend(documents_below(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            documents.push(path);
        }
    }
    documents
}

/// Returns the text outside the blocks of code, in which `#` begins no heading and `](` no link.
fn prose(document: &Path) -> String {
    let text = fs::read_to_string(document).unwrap_or_else(|error| panic!("{}: {error}", document.display()));
    text.split("```").step_by(2).collect()
}

/// Follows a link of `document`, unless it leads out of the repository.
fn leads_somewhere(document: &Path, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let own = |kind: &str| file.strip_prefix(&format!("{}/{kind}/main/", env!("CARGO_PKG_REPOSITORY")));
    let path = match own("blob").or_else(|| own("tree")) {
        Some(file) => root().join(file),
        None if file.starts_with("http") => return true,
        None if file.is_empty() => document.to_owned(),
        None => document.with_file_name(file),
    };
    let is_heading = |line: &str| line.starts_with('#') && anchor_of(line.trim_start_matches('#').trim()) == anchor;
    let is_target = |line: &str| is_heading(line) || line.contains(&format!("<a id=\"{anchor}\">"));
    path.exists() && (anchor.is_empty() || prose(&path).lines().any(is_target))
}

/// The messages, charts, examples and forms of a release name these pages and sections, and cannot be changed any more.
/// Each released alert also names its page in `runbooks`, and the tests of the alerts and of the releases check that
/// those pages remain.
#[test]
fn old_links_to_sections_that_have_moved_still_work() {
    for link in [
        "../deploy/README.md",
        "account-state.md",
        "applications/README.md",
        "differences.md",
        "directories.md#a-windows-domain-with-several-controllers",
        "failed-binds.md",
        "getting-started.md",
        "going-live-kubernetes.md",
        "icon.svg",
        "install.md",
        "install.md#images",
        "operations-kubernetes.md",
        "operations.md#configuration-files",
        "operations.md#sizing",
        "quick-start.md",
        "reference.md",
        "runbooks",
        "sidecar.md",
        "threat-model.md",
        "troubleshooting.md",
        "upgrading.md",
        "upstreams.md#pinning-a-certificate",
    ] {
        assert!(leads_somewhere(&root().join("docs/how-it-works.md"), link), "{link}");
    }
}

/// Returns the anchor that GitHub makes of a heading: letters, digits, `-` and `_` stay, spaces become `-`, and the
/// rest is dropped.
fn anchor_of(heading: &str) -> String {
    let kept = heading.to_lowercase().replace(' ', "-");
    kept.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
}
