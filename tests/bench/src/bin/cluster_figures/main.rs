//! Measures a cluster of real proxies in one process, connected by TLS over loopback: `cluster_figures [WORK...]`.
//!
//! Prints one JSON object per figure. `make bench ONLY=cluster` shows them in its table.

mod cpu;
mod fleet;
mod heal;
mod idle;
mod join;
mod lease;
mod propagation;
mod report;

use anyhow::{Result, bail};

/// A measurement: its name and its function.
type Work = (&'static str, fn() -> Result<()>);

fn main() -> Result<()> {
    let wanted: Vec<String> = std::env::args().skip(1).collect();
    let works: [Work; 7] = [
        ("one", propagation::one_entry),
        ("flood", propagation::flood),
        ("lease", lease::granted_elsewhere),
        ("join", join::with_much_to_learn),
        ("heal", heal::after_a_partition),
        ("idle", idle::with_many_entries),
        ("growth", propagation::growth),
    ];
    if let Some(unknown) = wanted.iter().find(|name| works.iter().all(|(work, _)| work != name)) {
        bail!("unknown measurement {unknown}");
    }
    let mut failed = Vec::new();
    for (name, work) in works {
        if wanted.is_empty() || wanted.iter().any(|one| one == name) {
            eprintln!("cluster: {name}");
            if let Err(error) = work() {
                eprintln!("cluster: {name} could not be measured: {error:#}");
                failed.push(name);
            }
        }
    }
    if failed.is_empty() { Ok(()) } else { bail!("could not be measured: {failed:?}") }
}
