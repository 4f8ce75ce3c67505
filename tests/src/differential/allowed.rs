//! What the proxy does differently on purpose, in one table.

use super::client::{Answer, Outcome, State};
use super::difference::Difference;
use super::step::{Kind, Request, Step};
use crate::ldap::Frame;

/// A step with a difference.
#[derive(Clone, Copy, Debug)]
pub struct Case<'a> {
    pub kind: Kind,
    pub step: &'a Step,
    pub direct: &'a Outcome,
    pub proxied: &'a Outcome,
}

impl Case<'_> {
    /// The last bind before a place in the step, as the proxy answered it.
    fn bind_before(&self, at: usize) -> Option<&Answer> {
        self.proxied.answers[..at].iter().rfind(|answer| answer.sent.request.is_some_and(Request::is_bind))
    }

    fn follows_failed_bind(&self, at: usize) -> bool {
        let answer = self.bind_before(at).and_then(|bind| bind.frames.last());
        answer.is_some_and(|answer| answer.code() != 0)
    }

    /// Whether the last bind before a place in the step was a login by SASL PLAIN that made the client its owner
    /// through the proxy, and somebody else directly.
    fn follows_plain_login_of_another(&self, at: usize) -> bool {
        let Some(Request::Plain(login)) = self.bind_before(at).and_then(|bind| bind.sent.request) else { return false };
        let is_owner = |outcome: &Outcome| {
            outcome.identity.as_ref().is_some_and(|identity| identity.contains(&format!("-user{},", login.user)))
        };
        is_owner(self.proxied) && !is_owner(self.direct)
    }
}

/// A difference that is wanted.
#[derive(Clone, Copy, Debug)]
pub struct Allowed {
    /// Its heading in `docs/differences.md`, where the reason stands.
    pub heading: &'static str,
    pub explains: fn(Case<'_>, &Difference) -> bool,
}

pub const ALLOWED: &[Allowed] = &[
    Allowed {
        heading: "StartTLS ends at the proxy",
        explains: |case, difference| {
            *case.step == Step::StartTls
                && match difference {
                    Difference::Answers(..) => true,
                    Difference::Identity([_, proxied]) => proxied.is_empty(),
                    Difference::Others(_) | Difference::State(_) => false,
                }
        },
    },
    Allowed {
        heading: "A failed bind ends the previous login",
        explains: |case, difference| {
            matches!(case.kind, Kind::Samba | Kind::DirectoryServer389)
                && match difference {
                    Difference::Answers(at, request, _) => {
                        !request.is_some_and(Request::is_bind) && case.follows_failed_bind(*at)
                    }
                    Difference::Identity([_, proxied]) => {
                        proxied.is_empty() && case.follows_failed_bind(case.proxied.answers.len())
                    }
                    Difference::Others(_) | Difference::State(_) => false,
                }
        },
    },
    Allowed {
        heading: "The directory closes the connection instead of answering a bind",
        explains: |case, _| {
            let answers = || case.proxied.answers.iter().flat_map(|answer| &answer.frames);
            case.direct.state == State::Closed
                && answers().any(|answer| answer.is_final() && answer.code() == 52 && answer.op() == 0x61)
        },
    },
    Allowed {
        heading: "SASL EXTERNAL",
        explains: |_, difference| match difference {
            Difference::Answers(
                _,
                Some(Request::SaslStart("EXTERNAL") | Request::SaslGarbage("EXTERNAL")),
                [_, proxied],
            ) => {
                matches!(&proxied[..], [answer] if answer.diagnostic().starts_with("SASL EXTERNAL is not possible"))
            }
            _ => false,
        },
    },
    Allowed {
        heading: "State left over from an earlier SASL bind",
        explains: |case, difference| match (case.kind, difference) {
            // The text of an earlier failure.
            (Kind::OpenLdap, Difference::Answers(_, Some(request), [direct, proxied])) if request.is_sasl() => {
                code(direct) == code(proxied) && proxied.iter().all(|answer| answer.diagnostic().ends_with(": "))
            }
            // An exchange that goes on after another bind, whatever mechanism the next one names.
            (Kind::Samba, Difference::Answers(_, Some(request), [direct, proxied])) if request.is_sasl() => {
                code(direct) != Some(1) && code(proxied) == Some(1)
            }
            (Kind::DirectoryServer389, Difference::Answers(_, Some(request), [direct, proxied]))
                if request.is_sasl() =>
            {
                code(direct) == Some(49) && code(proxied) == Some(14)
            }
            // The name of an earlier failure.
            (Kind::DirectoryServer389, Difference::Identity(_)) => {
                case.follows_plain_login_of_another(case.proxied.answers.len())
            }
            (Kind::DirectoryServer389, Difference::Answers(at, ..)) => case.follows_plain_login_of_another(*at),
            _ => false,
        },
    },
    Allowed {
        heading: "Controls after an LDAPv2 bind",
        explains: |case, _| {
            let refused = |answer: &Answer| {
                matches!(answer.sent.request, Some(Request::BindWithPolicy(_) | Request::BindWithUnknownControl(_)))
                    && answer.frames.last().is_some_and(|answer| answer.code() == 2)
            };
            case.kind == Kind::DirectoryServer389 && case.direct.answers.iter().any(refused)
        },
    },
    Allowed {
        heading: "Malformed messages",
        explains: |case, difference| match difference {
            Difference::Others([direct, proxied]) => {
                let malformed = |frame: &Frame| frame.message_id() == 0 && frame.op() == 0x30;
                case.kind == Kind::OpenLdap && direct.iter().all(malformed) && proxied.is_empty()
            }
            _ => false,
        },
    },
    Allowed {
        heading: "A request that cannot use a shared connection",
        explains: |case, _| {
            let is_refusal = |frame: &Frame| frame.diagnostic().contains("needs a connection of its own");
            let mut unknown =
                case.proxied.answers.iter().filter(|answer| answer.sent.request == Some(Request::Unknown));
            unknown.any(|answer| answer.frames.last().is_some_and(is_refusal))
        },
    },
    // The generated steps leave it out, because it cannot be told from a password that is wrongly refused.
    Allowed { heading: "A password changed after a SASL login", explains: |_, _| false },
];

fn code(answer: &[Frame]) -> Option<u32> {
    answer.last().map(Frame::code)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_documentation_has_a_reason_for_each() {
        let page = include_str!("../../../docs/differences.md");
        let headings: Vec<&str> = page.lines().filter_map(|line| line.strip_prefix("## ")).collect();
        assert_eq!(headings, ALLOWED.iter().map(|row| row.heading).collect::<Vec<_>>());
    }
}
