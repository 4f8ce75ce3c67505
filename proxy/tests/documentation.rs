//! What the documents say about the code is looked up in the code.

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

/// What stands between backticks.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.lines().flat_map(|line| line.split('`').skip(1).step_by(2))
}

fn without_quoted(text: &str) -> String {
    text.split_inclusive('\n').flat_map(|line| line.split('`').step_by(2)).collect()
}

#[test]
fn every_file_that_the_architecture_names_exists() {
    let text = document("ARCHITECTURE.md");
    let named: BTreeSet<&str> = quoted(&text).filter(|word| word.ends_with(".rs") || word.ends_with('/')).collect();
    assert!(named.len() > 30, "the life of a bind alone has more files than {}", named.len());
    // The life of a bind is told from the one folder, that of a BindProxy from the other.
    let exists =
        |name: &str| ["proxy/src", "operator/src", ""].iter().any(|base| root().join(base).join(name).exists());
    let missing: Vec<_> = named.into_iter().filter(|name| !exists(name)).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn every_metric_that_a_document_names_exists() {
    let metrics = document("docs/metrics.md");
    for name in ["README.md", "docs/operations.md", "docs/bench.md", "docs/search-cache.md"] {
        let text = document(name);
        let words = text.split(|c: char| !(c.is_ascii_lowercase() || c == '_'));
        for word in words.filter(|word| word.starts_with("bindproxy_")) {
            // `bindproxy_(binds_total|...)` of a grep is cut off at the bracket.
            assert!(word == "bindproxy_" || metrics.contains(&format!("`{word}`")), "{name}: {word}");
        }
    }
}

#[test]
fn the_configuration_of_the_five_minutes_is_good() {
    let text = document("README.md");
    let (_, rest) = text.split_once("<<'YAML'\n").expect("the configuration in the README");
    let (yaml, _) = rest.split_once("YAML\n").expect("its end");
    let loaded = config::load_text(yaml, Path::new(".")).expect("a good configuration");
    assert_eq!(loaded.config.upstreams[0].effective_port(), 10389, "the port of docs/try/openldap.sh");
    let page = loaded.config.status_page.expect("the walk ends at the status page");
    assert!(text.contains(&format!("<http://localhost:{}>", page.address.port())));
    assert!(document("docs/try/openldap.sh").contains("ldap://127.0.0.1:10389"));
}

#[test]
fn the_sources_of_every_application_are_good() {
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

#[test]
fn every_file_that_a_document_links_to_exists() {
    let documents = documents_below(&root());
    assert!(documents.contains(&root().join("docs/applications/README.md")), "{documents:?}");
    for document in documents {
        let name = document.display();
        let text = without_quoted(&fs::read_to_string(&document).expect("a document"));
        let folder = document.parent().expect("a folder");
        for target in text.split("](").skip(1).filter_map(|rest| rest.split_once(')')).map(|(target, _)| target) {
            let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
            if target.starts_with("http") {
                continue;
            }
            let path = if file.is_empty() { document.clone() } else { folder.join(file) };
            assert!(path.exists(), "{name}: {target}");
            if !anchor.is_empty() {
                let linked = fs::read_to_string(&path).expect("a document");
                let headings =
                    linked.lines().filter(|line| line.starts_with('#')).map(|line| line.trim_start_matches('#'));
                let anchors: Vec<String> = headings.map(|heading| anchor_of(heading.trim())).collect();
                assert!(anchors.iter().any(|known| known == anchor), "{name}: {target} is none of {anchors:?}");
            }
        }
    }
}

/// As GitHub makes it of a heading: letters, digits, `-` and `_` stay, spaces become `-`, the rest goes.
fn anchor_of(heading: &str) -> String {
    let kept = heading.to_lowercase().replace(' ', "-");
    kept.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
}
