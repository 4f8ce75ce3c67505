//! Shows whether logins work for all users, and whether an old password can lock an account.

use std::collections::BTreeSet;
use std::time::Duration;

use bindproxy_help_desk::api::{ClusterReport, Report, ShadowReport, SprayReport, StatusReport, UpstreamReport};
use bindproxy_status::{MemberState, PodStatus, Safety, UpstreamHealth};
use maud::{Html, html};

use super::bars;
use crate::status_page::words;

/// The only figures about sprayed passwords that the page shows. It must not list the accounts that have a sprayed
/// password: a viewer could spray a password, and then read who logs in with that password.
#[derive(Clone, Copy)]
pub(in crate::status_page) struct Spraying {
    passwords: u64,
    names: u64,
}

impl Spraying {
    /// Takes the largest numbers of any member, not their sum. Each member counts for itself, so two members that see
    /// the same attack would otherwise count it twice.
    pub(in crate::status_page) fn of(report: &SprayReport) -> Option<Self> {
        let names = report.passwords.iter().map(|password| password.names).max()?;
        Some(Self { passwords: report.sprayed, names: names.into() })
    }
}

pub(in crate::status_page) fn logins(status: &StatusReport, spraying: Option<Spraying>) -> Html {
    html! {
        section.card aria-labelledby="s" {
            div.head { h2 id="s" { "Are logins working?" } }
            ul.plain {
                @for upstream in &status.upstreams { (directory(upstream)) }
                @if let Some(cluster) = &status.cluster { (proxies(cluster)) }
                @if let Some(Spraying { passwords, names }) = spraying {
                    li {
                        span { "Spraying" }
                        span.soft { (words::counted(passwords, "password")) " tried for about " (words::counted(names, "name")) }
                        span.tag.warn { "Detected" }
                    }
                }
                @if let Some(error) = &status.config_error {
                    li {
                        span { "Configuration" }
                        span.soft { "the latest one was rejected: " (error) }
                        span.tag.warn { "Outdated" }
                    }
                }
                @for warning in status.warnings.iter().chain(status.notes.iter().filter(|_| status.lockout.is_some_and(Safety::is_at_risk))) {
                    li { span { "bindproxy" } span.soft { (warning) } span.tag.warn { "Warning" } }
                }
            }
        }
    }
}

fn directory(upstream: &UpstreamReport) -> Html {
    html! {
        li {
            span { (upstream.name) }
            span.soft { (upstream.last_error.as_ref().unwrap_or(&upstream.address)) }
            @if !upstream.up { span.tag.bad { "Down" } }
            @else if upstream.last_error.is_some() { span.tag.warn { "Up, with errors" } }
            @else { span.tag.good { "Up" } }
        }
    }
}

fn proxies(cluster: &ClusterReport) -> Html {
    let is_missing = |name: &str| cluster.missing.iter().any(|missing| missing.name == name);
    let others = cluster.members.iter().filter(|member| member.state != MemberState::Left && !is_missing(&member.name));
    let (alive, suspect): (Vec<_>, Vec<_>) = others.partition(|member| member.state == MemberState::Alive);
    let connected: Vec<&str> = std::iter::once(&*cluster.node).chain(alive.iter().map(|it| &*it.name)).collect();
    let absent: BTreeSet<&str> =
        suspect.iter().map(|it| &*it.name).chain(cluster.missing.iter().map(|it| &*it.name)).collect();
    html! {
        li {
            span { "Proxies" }
            span.soft {
                (connected.join(", "))
                @if !absent.is_empty() { "; not connected: " (Vec::from_iter(absent.iter().copied()).join(", ")) }
                @else if connected.len() > 1 { " are connected" }
            }
            span class=(if absent.is_empty() { "tag good" } else { "tag bad" }) {
                (connected.len()) " of " (connected.len() + absent.len())
            }
        }
    }
}

/// Renders the card that says whether users are protected from lockouts. It links to the details in [`arithmetic`].
pub(in crate::status_page) fn protection(report: &Report, pod: &PodStatus, now: Duration) -> Html {
    let Report { total, by_day, .. } = report;
    let since = report.counted_since.as_ref();
    let worst = Safety::worst(pod.upstreams.iter().filter_map(|upstream| upstream.lockout));
    html! {
        section.card aria-labelledby="p" {
            div.head { h2 id="p" { "Are users protected?" } }
            @if let Some(shadow) = &report.shadow { (shadow_report(shadow, report, now)) }
            @match total.lockouts_prevented {
                _ if report.shadow.is_some() && total.refused == 0 => {}
                Some(prevented) => {
                    (headline_count(prevented, ["lockout", "prevented"], report, since, now))
                    (bars::week(by_day, now, "Lockouts prevented", |day| day.lockouts_prevented.unwrap_or_default()))
                }
                None => {
                    (headline_count(total.refused, ["failed login", "kept from the directory"], report, since, now))
                    (bars::week(by_day, now, "Failed logins kept from the directory", |day| day.refused))
                }
            }
            @if let Some(safety) = worst {
                p { (tag(safety)) " " (sentence(safety)) " " a href="/status/safety" { "Details" } }
            }
        }
    }
}

fn shadow_report(shadow: &ShadowReport, report: &Report, now: Duration) -> Html {
    let since = shadow.since.as_ref().or(report.counted_since.as_ref());
    html! {
        (headline_count(shadow.right_passwords, ["correct password", "would have been rejected"], report, since, now))
        p {
            "Without shadow mode, " (words::number(shadow.avoidable)) " of " (words::counted(shadow.failed, "failed login"))
            " would not have reached the directory"
            @if let Some(lockouts) = shadow.lockouts {
                ", and " (words::number(lockouts.preventable)) " of " (words::counted(lockouts.total, "lockout"))
                " would not have happened"
            }
            "."
            @if shadow.excludes_soft_lockout { " These figures exclude soft lockout, which can reject more." }
        }
    }
}

fn headline_count(
    count: u64,
    [noun, outcome]: [&str; 2],
    report: &Report,
    since: Option<&String>,
    now: Duration,
) -> Html {
    html! {
        div.big {
            @if report.at_least && report.total.lockouts_prevented.is_some() { small { "at least" } " " }
            (words::number(count)) " "
            small { (noun) @if count != 1 { "s" } " " (outcome) " in " (words::counted(report.days.into(), "day")) }
        }
        @if let Some(age) = since.and_then(|since| words::age(since, now)) {
            p.soft { "The count is complete only for the last " (words::length(age.max(1)).trim_start_matches("1 ")) "." }
        }
    }
}

fn tag(safety: Safety) -> Html {
    html! {
        @if safety.is_safe() { span.tag.good { "Safe" } }
        @else if safety.is_at_risk() || matches!(safety, Safety::Shadow | Safety::Bypass) { span.tag.bad { "Not safe" } }
        @else { span.tag.warn { "Unknown" } }
    }
}

/// Formats the assessment of whether an old password can lock an account as a sentence. The wording is that of the logs
/// and the Kubernetes conditions.
fn sentence(safety: Safety) -> String {
    format!("{}.", words::capitalised(&safety.to_string()))
}

pub(in crate::status_page) fn arithmetic(pod: &PodStatus) -> Html {
    html! {
        section.card id="answer" aria-labelledby="a" {
            h1 id="a" { "Can an old password lock a user out?" }
            p {
                "A directory counts failed logins and locks the account when there are too many. bindproxy caches an \
                 incorrect password and rejects the retries itself, so the directory counts that password only \
                 occasionally."
            }
            table {
                thead { tr { th { "Directory" } th { "" } th { "Explanation" } } }
                tbody { @for upstream in &pod.upstreams { (arithmetic_of(upstream)) } }
            }
        }
    }
}

fn arithmetic_of(upstream: &UpstreamHealth) -> Html {
    html! {
        tr {
            td { (upstream.name) }
            @if let Some(safety) = upstream.lockout { td { (tag(safety)) } td { (sentence(safety)) } }
            @else { td { } td { "Not known yet." } }
        }
    }
}
