//! Checks that imports have no cycles: within a folder, no two files or subfolders depend on each other, directly or
//! indirectly.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// `session/bind.rs` is `["session", "bind"]`, `session/mod.rs` is `["session"]`.
type Module = Vec<String>;

#[test]
fn modules_have_no_import_cycles() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace");
    let crates = [
        ("proxy/src", 5),
        ("proxy/codec/src", 5),
        ("proxy/config/src", 5),
        ("proxy/core/src", 5),
        ("proxy/directory/src", 5),
        ("proxy/process/src", 2),
        ("proxy/status/src", 5),
        ("operator/src", 5),
    ];
    for (source, too_few) in crates {
        let mut files = BTreeMap::new();
        read(&root.join(source), &mut Vec::new(), &mut files);
        assert!(files.len() > too_few, "{source} has {} files", files.len());
        let circles = circles(&files);
        assert!(circles.is_empty(), "move what both sides of a circle need below them; in {source}:\n{circles:#?}");
    }
}

#[test]
fn an_import_cycle_is_found_after_a_test_module_but_not_inside_one() {
    let circles_with = |text: &str| {
        let files = [("lower", text), ("upper", "use crate::lower::Item;")];
        circles(&files.map(|(name, text)| (vec![name.to_owned()], product_code(text))).into()).len()
    };
    assert_eq!(circles_with("#[cfg(test)]\nmod tests;\nuse crate::upper::Item;\n"), 2);
    assert_eq!(circles_with("#[cfg(test)]\nmod tests {\n    use crate::upper::Item;\n}\n"), 0);
    assert_eq!(circles_with("#[cfg(test)]\nmod tests {\n}\nuse crate::upper::Item;\n"), 2);
}

#[test]
fn type_names_are_unique_within_the_core() {
    let mut files = BTreeMap::new();
    read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("core/src"), &mut Vec::new(), &mut files);
    let mut types = BTreeMap::new();
    for (module, code) in &files {
        for line in code.lines().filter(|line| !line.starts_with([' ', '#'])) {
            let words = line.split(|c: char| !c.is_ascii_alphanumeric());
            let name = words.skip_while(|word| !["struct", "enum", "trait", "type"].contains(word)).nth(1);
            let other = name.and_then(|name| types.insert(name, module));
            assert_eq!(other, None, "{module:?} has the same name: {line}");
        }
    }
    assert!(types.len() > 100, "{types:?}");
}

/// Every rejection must go through `refusal/`, because that module logs each rejection that it builds or counts.
#[test]
fn only_the_refusal_module_can_reject_a_request() {
    let mut files = BTreeMap::new();
    read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), &mut Vec::new(), &mut files);
    for word in ["fault_response", "notice_of_disconnection", "CloseReason::", "bind_response("] {
        let users = files.iter().filter(|(_, code)| code.contains(word)).map(|(module, _)| module.join("/"));
        let others: Vec<_> =
            users.filter(|module| !["refusal/", "metrics"].iter().any(|own| module.starts_with(own))).collect();
        assert!(others.is_empty(), "add a row in proxy/src/refusal/ instead of using {word} in {others:?}");
    }
}

/// Collects the code of every module below `folder`, without comments and tests.
fn read(folder: &Path, module: &mut Module, files: &mut BTreeMap<Module, String>) {
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        let name = path.file_stem().expect("a name").to_str().expect("UTF-8").to_owned();
        if ["lib", "main", "tests"].contains(&name.as_str()) {
            continue;
        }
        if path.is_dir() {
            module.push(name);
            read(&path, module, files);
            module.pop();
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).expect("a file");
            let own = if name == "mod" { module.clone() } else { [module.clone(), vec![name]].concat() };
            files.insert(own, product_code(&text));
        }
    }
}

/// Returns a whole file but for its comments and its modules of tests.
fn product_code(text: &str) -> String {
    let mut code = String::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        if line.ends_with("mod tests {") {
            lines.find(|line| *line == "}");
        } else if !line.trim_start().starts_with("//") {
            code.extend([line, "\n"]);
        }
    }
    code
}

/// The modules that `code` names by a path.
fn named(code: &str, module: &Module) -> BTreeSet<Module> {
    let mut found = BTreeSet::new();
    let is_path = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':';
    for (at, _) in code.match_indices("crate::").chain(code.match_indices("super::")) {
        if code[..at].ends_with(is_path) {
            continue;
        }
        let rest = &code[at..];
        let (path, behind) = rest.split_at(rest.find(|c| !is_path(c)).unwrap_or(rest.len()));
        let mut base = module.clone();
        let mut parts = path.split("::").filter(|part| !part.is_empty()).peekable();
        if parts.next_if_eq(&"crate").is_some() {
            base.clear();
        }
        while parts.next_if_eq(&"super").is_some() {
            base.pop();
        }
        base.extend(parts.map(str::to_owned));
        match behind.strip_prefix('{').and_then(|list| list.split_once('}')) {
            Some((list, _)) => found.extend(list.split(',').map(|item| {
                let first = item.trim().split("::").next().unwrap_or_default();
                [base.clone(), vec![first.to_owned()]].concat()
            })),
            None => drop(found.insert(base)),
        }
    }
    found
}

fn circles(files: &BTreeMap<Module, String>) -> Vec<String> {
    // For each file or folder, the siblings that it depends on, and the module that causes each dependency.
    let mut needs: BTreeMap<Module, BTreeMap<Module, String>> = BTreeMap::new();
    for (module, code) in files {
        for target in named(code, module) {
            let common = module.iter().zip(&target).take_while(|(one, other)| one == other).count();
            let (Some(from), Some(to)) = (module.get(..=common), target.get(..=common)) else { continue };
            if files.keys().any(|file| file.starts_with(to)) {
                needs.entry(from.to_vec()).or_default().insert(to.to_vec(), module.join("/"));
            }
        }
    }
    let reaches = |from: &Module, wanted: &Module| {
        let (mut seen, mut next) = (BTreeSet::new(), vec![from]);
        while let Some(module) = next.pop() {
            if module == wanted {
                return true;
            }
            if seen.insert(module) {
                next.extend(needs.get(module).into_iter().flat_map(BTreeMap::keys));
            }
        }
        false
    };
    let edges = needs.iter().flat_map(|(from, targets)| targets.iter().map(move |(to, file)| (from, to, file)));
    let back = edges.filter(|(from, to, _)| reaches(to, from));
    back.map(|(from, to, file)| format!("{} needs {} (in {file}.rs)", from.join("/"), to.join("/"))).collect()
}
