//! A bar for each of the last seven days.

use std::time::Duration;

use bindproxy_help_desk::api::DayReport;
use maud::{Html, html};
use time::{Date, OffsetDateTime};

use crate::status_page::words::number;

const DAYS: i64 = 7;
const DAY_SECONDS: i64 = 86_400;
/// The space for one day. The bar is a little narrower.
const DAY_WIDTH: f64 = 20.0;
const HEIGHT: f64 = 34.0;

/// Draws a bar for the `count` of each day. `what` names the counted thing for screen readers.
pub(super) fn week(days: &[DayReport], now: Duration, what: &str, count: impl Fn(&DayReport) -> u64) -> Html {
    let today = i64::try_from(now.as_secs()).unwrap_or_default();
    let dates = (0..DAYS)
        .rev()
        .filter_map(|ago| Some(OffsetDateTime::from_unix_timestamp(today - ago * DAY_SECONDS).ok()?.date()));
    let counts: Vec<(Date, u64)> =
        dates.map(|date| (date, days.iter().find(|day| day.day == date.to_string()).map_or(0, &count))).collect();
    let most = counts.iter().map(|(_, count)| *count).max().unwrap_or_default().max(1);
    let name = |position: usize, date: &Date| {
        if position + 1 == counts.len() { "today".to_owned() } else { date.weekday().to_string()[..3].to_owned() }
    };
    let names: Vec<String> = counts.iter().enumerate().map(|(position, (date, _))| name(position, date)).collect();
    let descriptions: Vec<String> =
        names.iter().zip(&counts).map(|(name, (_, count))| format!("{name} {}", number(*count))).collect();
    html! {
        svg.bars viewBox={ "0 0 " (DAY_WIDTH * counts.len() as f64) " " (HEIGHT) } preserveAspectRatio="none" role="img"
            aria-label={ (what) " each day: " (descriptions.join(", ")) }
        {
            @for (position, (_, count)) in counts.iter().enumerate() {
                @let height = HEIGHT * *count as f64 / most as f64;
                rect x=(DAY_WIDTH * position as f64 + DAY_WIDTH / 20.0) y=(HEIGHT - height)
                    width=(DAY_WIDTH * 0.9) height=(height) rx="1" {}
            }
        }
        div.axis aria-hidden="true" { @for name in &names { span { (name) } } }
    }
}
