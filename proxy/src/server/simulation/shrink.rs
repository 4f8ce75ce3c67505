//! Shortens a failing story, and writes it as Rust for [`super::regressions`].

use std::fmt::Write as _;

use super::habits::Traffic;
use super::site::{Data, Event, Site};
use super::story::Story;

/// Returns a story that violates the same rule, and from which no single part can be removed.
pub fn shrink(story: &Story) -> Story {
    let violation = story.play().violation;
    let mut story = story.clone();
    while let Some(simpler) = simpler(&story).into_iter().find(|it| is_possible(it) && it.play().violation == violation)
    {
        story = simpler;
    }
    story
}

fn is_possible(story: &Story) -> bool {
    let next = |site: Site, (event, _): &(Event, u64)| site.is_possible(*event).then(|| site.after(*event));
    story.steps.iter().try_fold(story.site.clone(), next).is_some()
}

fn simpler(story: &Story) -> Vec<Story> {
    let mut all = Vec::new();
    let mut offer = |change: &dyn Fn(&mut Story)| {
        let mut changed = story.clone();
        change(&mut changed);
        all.extend((changed != *story).then_some(changed));
    };
    offer(&|it| it.site.members = 1);
    for first in (0..story.steps.len()).rev() {
        offer(&|it| _ = it.steps.remove(first));
        offer(&|it| {
            let (_, seconds) = it.steps.remove(first);
            it.steps[..first].last_mut().into_iter().for_each(|earlier| earlier.1 += seconds);
        });
    }
    (0..story.applications.len()).for_each(|index| offer(&|it| _ = it.applications.remove(index)));
    offer(&|it| it.traffic = Traffic::Quiet);
    offer(&|it| it.has_new_phones = false);
    offer(&|it| it.offset_milliseconds = 0);
    offer(&|it| it.site.has_soft_lockout = false);
    offer(&|it| (it.site.reads_accounts, it.site.has_service_account, it.site.has_soft_lockout) = Default::default());
    offer(&|it| (it.site.has_priorities, it.site.has_affinity) = (true, false));
    offer(&|it| it.site.has_health_checks = true);
    offer(&|it| it.site.shares_connections = false);
    offer(&|it| it.site.latency_milliseconds = 0);
    offer(&|it| it.site.rejection_seconds = 0);
    offer(&|it| it.site.accepts_per_second = None);
    offer(&|it| it.site.servers.iter_mut().for_each(|server| server.has_context_csn = true));
    offer(&|it| it.site.servers.iter_mut().for_each(|server| server.has_policy_control = true));
    offer(&|it| it.site.servers.iter_mut().for_each(|server| server.is_closed = false));
    all
}

/// Lists the fields of `$value` that differ from those of `$default`. Fails to compile if a field is not mentioned.
macro_rules! changed_fields {
    ($type:ident, $value:expr, $default:expr, without $($skipped:ident)*; $($field:ident)*) => {{
        let $type { $($skipped: _,)* $($field,)* } = $value;
        let mut text = String::new();
        $(if *$field != $default.$field {
            write!(text, "{}: {}, ", stringify!($field), format!("{:?}", $field).replace('[', "vec![")).unwrap();
        })*
        text
    }};
}

pub fn literal(story: &Story) -> String {
    let namings: Vec<_> = story.site.servers.iter().map(|server| server.naming).collect();
    let fields = changed_fields!(Site, &story.site, Site::of(&namings), without servers;
        has_priorities has_affinity has_second_suffix has_health_checks reads_accounts has_service_account
        has_soft_lockout shares_connections shows_users is_renamed directory_password saved_password members
        latency_milliseconds rejection_seconds accepts_per_second dns_ttl_seconds cache_ttl_seconds);
    let mut site = with_fields("Site", &fields, format!("Site::of(&{namings:?})"));
    for (number, server) in story.site.servers.iter().enumerate() {
        let peculiarities = [
            (!server.has_context_csn, Event::LacksContextCsn(number)),
            (!server.has_policy_control, Event::LacksPolicyControl(number)),
            (server.is_closed, Event::CloseToAnonymous(number)),
            (server.data != Data::Complete, Event::Holds(number, server.data)),
        ];
        peculiarities.iter().filter(|it| it.0).for_each(|(_, event)| write!(site, ".after({event:?})").unwrap());
    }
    let fields = changed_fields!(Story, story, Story::of(story.site.clone(), &[]), without site steps;
        traffic applications has_new_phones offset_milliseconds);
    with_fields("Story", &fields, format!("Story::of({site}, &{:?})", story.steps))
}

fn with_fields(name: &str, fields: &str, rest: String) -> String {
    if fields.is_empty() { rest } else { format!("{name} {{ {fields}..{rest} }}") }
}
