//! Converts the links that work on GitHub but not in the book.
//!
//! mdBook renders each `README.md` as `index.html` without changing the links to it, and it has no copy of the files
//! outside its folder. Converting these links during the build lets the pages keep relative links.

use std::path::Path;

use anyhow::Context as _;
use serde_json::Value;

use crate::page::{self, BOOK, Destination, Link, REPOSITORY};
use crate::search_terms;

/// Takes mdBook's `[context, book]`, and returns the converted book.
pub fn book((_, mut book): (Value, Value)) -> anyhow::Result<Value> {
    convert_chapters(book.get_mut("items").context("the book has no items; use mdBook 0.5")?);
    Ok(book)
}

fn convert_chapters(items: &mut Value) {
    for chapter in items.as_array_mut().into_iter().flatten().filter_map(|item| item.get_mut("Chapter")) {
        if let (Some(text), Some(path)) = (chapter["content"].as_str(), chapter["source_path"].as_str()) {
            let mut converted = convert_page(text, &Path::new(BOOK).join(path));
            if search_terms::PAGES.contains(&path) {
                converted = search_terms::added_to(&converted);
            }
            chapter["content"] = converted.into();
        }
        convert_chapters(&mut chapter["sub_items"]);
    }
}

fn convert_page(text: &str, path: &Path) -> String {
    let mut edits = Vec::new();
    for link in page::links(text) {
        if let Some(target) = converted(&link, path)
            && let Some(offset) = text[link.span.clone()].rfind(&link.target)
        {
            let start = link.span.start + offset;
            edits.push((start..start + link.target.len(), target));
        }
    }
    edits.sort_by_key(|(span, _)| span.start);
    let mut result = text.to_owned();
    for (span, target) in edits.into_iter().rev() {
        result.replace_range(span, &target);
    }
    result
}

fn converted(link: &Link, page: &Path) -> Option<String> {
    let Destination { file, anchor } = link.destination(page)?;
    if !file.starts_with(BOOK) {
        let anchor = anchor.map(|anchor| format!("#{anchor}")).unwrap_or_default();
        return Some(format!("{REPOSITORY}/blob/main/{}{anchor}", file.display()));
    }
    let is_relative = !link.target.starts_with(REPOSITORY);
    (is_relative && file.ends_with("README.md")).then(|| link.target.replace("README.md", "index.md"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_to_a_readme_or_out_of_the_book_are_converted() {
        let text = "[README.md](README.md#a) [b](../../deploy/README.md#b) [c](../faq.md#c) `[d](README.md)` [e](#e)";
        assert_eq!(
            convert_page(text, Path::new("docs/design/binds.md")),
            format!(
                "[README.md](index.md#a) [b]({REPOSITORY}/blob/main/deploy/README.md#b) [c](../faq.md#c) \
                 `[d](README.md)` [e](#e)"
            )
        );
    }
}
