//! Finds the links and anchors of a Markdown page, with the parser that mdBook uses.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Component, Path, PathBuf};

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

/// The folder of the book's pages.
pub const BOOK: &str = "docs";
pub const REPOSITORY: &str = env!("CARGO_PKG_REPOSITORY");

pub struct Link {
    pub target: String,
    /// The position of the whole link in the page.
    pub span: Range<usize>,
}

/// A link's destination within the repository.
pub struct Destination<'a> {
    /// Relative to the root of the repository.
    pub file: PathBuf,
    pub anchor: Option<&'a str>,
}

impl Link {
    /// Returns `None` for a link to another site. `page` is relative to the root of the repository.
    pub fn destination(&self, page: &Path) -> Option<Destination<'_>> {
        let (file, anchor) = match self.target.split_once('#') {
            Some((file, anchor)) => (file, Some(anchor)),
            None => (self.target.as_str(), None),
        };
        let in_repository = |view: &str| file.strip_prefix(&format!("{REPOSITORY}/{view}/main/"));
        let file = match in_repository("blob").or_else(|| in_repository("tree")) {
            Some(file) => PathBuf::from(file),
            None if file.contains(':') => return None,
            None if file.is_empty() => page.to_owned(),
            None => normalized(&page.with_file_name(file)),
        };
        Some(Destination { file, anchor })
    }
}

fn normalized(path: &Path) -> PathBuf {
    let mut result = PathBuf::new();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if result.pop() => {}
            other => result.push(other),
        }
    }
    result
}

fn parser(text: &str) -> Parser<'_> {
    Parser::new_ext(text, Options::ENABLE_TABLES | Options::ENABLE_FOOTNOTES)
}

pub fn links(text: &str) -> Vec<Link> {
    let mut links = Vec::new();
    for (event, span) in parser(text).into_offset_iter() {
        match event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                links.push(Link { target: dest_url.into_string(), span });
            }
            Event::Html(html) | Event::InlineHtml(html) => {
                let targets = attribute_values(&html, "src").chain(attribute_values(&html, "href"));
                links.extend(targets.map(|target| Link { target: target.to_owned(), span: span.clone() }));
            }
            _ => {}
        }
    }
    links
}

pub fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    let mut heading = String::new();
    for event in parser(text) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(part) | Event::Code(part) => heading.push_str(&part),
            Event::End(TagEnd::Heading(_)) => {
                let first = anchor_of(&heading);
                let mut anchor = first.clone();
                let mut repeats = 0;
                while !anchors.insert(anchor) {
                    repeats += 1;
                    anchor = format!("{first}-{repeats}");
                }
            }
            Event::Html(html) | Event::InlineHtml(html) => {
                anchors.extend(attribute_values(&html, "id").map(str::to_owned));
            }
            _ => {}
        }
    }
    anchors
}

/// Returns the anchor that GitHub and mdBook make of a heading.
pub fn anchor_of(heading: &str) -> String {
    let hyphenated = heading.trim().to_lowercase().replace(' ', "-");
    hyphenated.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
}

fn attribute_values<'a>(html: &'a str, name: &str) -> impl Iterator<Item = &'a str> {
    let values: Vec<&str> = html.split(&format!(" {name}=\"")).skip(1).collect();
    values.into_iter().filter_map(|rest| Some(rest.split_once('"')?.0))
}
