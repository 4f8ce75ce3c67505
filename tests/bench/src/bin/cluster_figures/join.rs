//! Measures the time until a new member has all entries, and the memory of an entry.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::cpu::resident;
use super::fleet::{Fleet, attempt, handle, live, now, sent, until};
use super::report::{Target, figure};

/// The cache's capacity. It is larger than the number of entries, because names are not spread evenly over the shards.
const ROOM: u32 = 1_200_000;

/// Measures joining a member that holds 100,000 entries, and one that holds 1,000,000.
pub(crate) fn with_much_to_learn() -> Result<()> {
    for (entries, bound) in [(100_000_u64, 200.0), (1_000_000, 2_000.0)] {
        let mut times = Vec::new();
        let mut seen = String::new();
        for _ in 0..3 {
            let mut fleet = Fleet::prepare(2, ROOM)?;
            let (first, second) = (fleet.address(0), fleet.address(1));
            fleet.launch(0, &[first])?;
            let joined = |fleet: &Fleet, member| {
                fleet.member(member).and_then(handle).is_ok_and(|cluster| cluster.has_joined().is_some())
            };
            until("the first member", Duration::from_millis(1), || joined(&fleet, 0))?;
            let before = resident();
            for number in 0..entries {
                ensure!(fleet.fail(fleet.member(0)?, &attempt(number), false)?, "the entry existed already");
            }
            let each = (resident() - before) / entries as f64;
            let octets = sent(fleet.member(0)?);
            let start = now();
            fleet.launch(1, &[first, second])?;
            until("the join", Duration::from_micros(200), || joined(&fleet, 1))?;
            let took = start.elapsed().as_secs_f64() * 1e3;
            let complete = handle(fleet.member(1)?)?.has_joined() == Some(true);
            ensure!(complete, "the join ended after {took:.0} ms with entries missing");
            let held = live(fleet.member(1)?);
            ensure!(held as u64 == entries, "{held} of {entries} entries after the join");
            let octets = (sent(fleet.member(0)?) - octets) / entries as f64;
            times.push(took);
            seen = format!("{times:.0?} ms; {octets:.0} octets on the wire for each entry");
            fleet.end();
            if entries == 1_000_000 && times.len() == 1 {
                let seen = format!("resident memory of {entries} entries in a member, its shared verdict included");
                figure("memory per live entry, octets", Target::AtMost(140.0), each, &seen);
            }
        }
        let median = super::report::quantile(&mut times, 0.5);
        figure(&format!("join with {entries} entries, ms"), Target::AtMost(bound), median, &seen);
    }
    Ok(())
}
