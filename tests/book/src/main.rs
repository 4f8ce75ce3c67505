//! The tools behind `make docs` and the link check of `make check`.
//!
//! `check` verifies every Markdown file in the working directory. Without a command, the program is an mdBook
//! preprocessor.

mod check;
mod page;
mod preprocess;
mod search_terms;

use std::io;
use std::path::Path;
use std::process::ExitCode;

fn main() -> anyhow::Result<ExitCode> {
    match std::env::args().nth(1).as_deref() {
        Some("check") => {
            let problems = check::problems(Path::new("."))?;
            for problem in &problems {
                eprintln!("{problem}");
            }
            if !problems.is_empty() {
                return Ok(ExitCode::FAILURE);
            }
            println!("all links work, and the table of contents lists every page");
        }
        // mdBook asks whether its renderer is supported.
        Some("supports") => {}
        Some(other) => anyhow::bail!("unknown command {other}; use check, or no command to preprocess a book"),
        None => serde_json::to_writer(io::stdout().lock(), &preprocess::book(serde_json::from_reader(io::stdin())?)?)?,
    }
    Ok(ExitCode::SUCCESS)
}
