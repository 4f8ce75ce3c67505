//! Rules for `spraying`.

use crate::config::Spraying;
use crate::config::problem::Report;

pub(super) fn check(spraying: &Spraying, report: &mut Report) {
    let &Spraying { mode: _, names, window_seconds } = spraying;
    for (path, value, min, max) in
        [("spraying.names", names, 3, 100), ("spraying.windowSeconds", window_seconds.0, 60, 7 * 86_400)]
    {
        report.allow(path, min..=max);
        if !(min..=max).contains(&value) {
            let cause = format!("{value} is too {}", if value < min { "small" } else { "large" });
            report.problem(path, &[], cause, format!("write {min} to {max}"));
        }
    }
}
