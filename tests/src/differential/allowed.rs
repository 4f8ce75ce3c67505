//! The table of the intended differences between the proxy and a direct connection.

use bindproxy::codec::code::{BUSY, UNAVAILABLE};

use super::difference::Difference;
use super::outcome::{Answer, Outcome, State};
use super::step::{Kind, Request, Step};
use super::work::Work;
use crate::ldap::Frame;

/// A test step whose result through the proxy differs from its result without the proxy.
#[derive(Clone, Copy, Debug)]
pub struct Case<'a> {
    pub kind: Kind,
    /// Whether clients that are logged in share connections.
    pub shares: bool,
    /// Whether the directory knows the proxy by a certificate.
    pub own_identity: bool,
    /// The limits of shared connections that the proxy has reported in this round.
    pub limits: SharingLimits,
    pub step: &'a Step,
    pub direct: &'a Outcome,
    pub proxied: &'a Outcome,
}

/// Counts the clients that the proxy has disconnected at a limit of shared connections. The proxy does not tell the
/// clients why.
#[derive(Clone, Copy, Debug, Default)]
pub struct SharingLimits {
    pub refused_requests: f64,
    pub backlogs: f64,
}

impl Case<'_> {
    /// Returns the row of the table of intended differences that allows `difference`. A row that applies with default
    /// settings can never allow a refusal or a disconnection.
    pub fn allowed_by(self, table: &[Allowed], difference: &Difference) -> Option<&'static str> {
        let applies = |row: &&Allowed| match row.applies {
            Applies::Always => !self.turns_away(difference),
            Applies::WhileSharing => self.shares,
            Applies::WithOwnIdentity => self.own_identity,
        };
        table.iter().filter(applies).find(|row| (row.explains)(self, difference)).map(|row| row.heading)
    }

    /// Whether the proxy ends a connection that the directory keeps, or refuses a request that the directory serves.
    fn turns_away(&self, difference: &Difference) -> bool {
        match difference {
            Difference::State([direct, _]) => *direct == State::Open,
            Difference::Answers(at, _, [direct, proxied]) => match (code(direct), code(proxied)) {
                (None, _) => false,
                (Some(_), None | Some(BUSY | UNAVAILABLE)) => true,
                // After a failed bind, the rejection comes from the directory, because the client is anonymous.
                (Some(direct), Some(proxied)) => direct == 0 && proxied != 0 && !self.follows_failed_bind(*at),
            },
            Difference::Others(_) | Difference::Identity(_) => false,
        }
    }

    /// Whether the difference is only that the proxy has closed the connection before it had sent everything.
    fn is_cut_short(&self, difference: &Difference) -> bool {
        self.proxied.state == State::Closed
            && match difference {
                Difference::Answers(_, _, [direct, proxied]) | Difference::Others([direct, proxied]) => {
                    direct.starts_with(proxied)
                }
                Difference::State(_) => true,
                Difference::Identity(_) => false,
            }
    }

    fn works(&self) -> &[Work] {
        if let Step::Work(works, _) = self.step { works } else { &[] }
    }

    /// The last bind before request number `at` of the step, as the proxy answered it.
    fn bind_before(&self, at: usize) -> Option<&Answer> {
        self.proxied.answers[..at].iter().rfind(|answer| answer.sent.request.is_some_and(Request::is_bind))
    }

    fn follows_failed_bind(&self, at: usize) -> bool {
        let answer = self.bind_before(at).and_then(|bind| bind.frames.last());
        answer.is_some_and(|answer| answer.code() != 0)
    }

    /// Whether the last bind before request number `at` was a SASL PLAIN login after which the client had its own
    /// identity through the proxy, but another user's identity without the proxy.
    fn follows_plain_login_of_another(&self, at: usize) -> bool {
        let Some(Request::Plain(login)) = self.bind_before(at).and_then(|bind| bind.sent.request) else { return false };
        let is_user = |outcome: &Outcome| {
            outcome.identity.as_ref().is_some_and(|identity| identity.contains(&format!("-user{},", login.user)))
        };
        is_user(self.proxied) && !is_user(self.direct)
    }
}

/// An intended difference.
#[derive(Clone, Copy, Debug)]
pub struct Allowed {
    /// Its heading in `docs/differences.md`, which gives the reason.
    pub heading: &'static str,
    pub applies: Applies,
    pub explains: fn(Case<'_>, &Difference) -> bool,
}

#[derive(Clone, Copy, Debug)]
pub enum Applies {
    Always,
    WhileSharing,
    WithOwnIdentity,
}

pub const ALLOWED: &[Allowed] = &[
    Allowed {
        heading: "TLS terminates at the proxy",
        applies: Applies::Always,
        explains: |case, difference| {
            *case.step == Step::StartTls
                && match difference {
                    Difference::Answers(..) => true,
                    Difference::Identity(_) | Difference::Others(_) | Difference::State(_) => false,
                }
        },
    },
    Allowed {
        heading: "A failed bind ends the previous authentication",
        applies: Applies::Always,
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
    // This row never matches. The generated test steps have no request outstanding during an outage, and an idle client
    // is closed just as it is without the proxy.
    Allowed { heading: "The directory is unavailable", applies: Applies::Always, explains: |_, _| false },
    Allowed {
        heading: "State left over from an earlier bind",
        applies: Applies::Always,
        explains: |case, difference| match (case.kind, difference) {
            // Without the proxy, OpenLDAP's answer to a SASL bind contains the text of an earlier failure.
            (Kind::OpenLdap, Difference::Answers(_, Some(request), [direct, proxied])) if request.is_sasl() => {
                code(direct) == code(proxied) && proxied.iter().all(|answer| answer.diagnostic().ends_with(": "))
            }
            // Without the proxy, Samba continues a SASL exchange after another bind, whatever mechanism the next bind
            // names.
            (Kind::Samba, Difference::Answers(_, Some(request), [direct, proxied])) if request.is_sasl() => {
                code(direct) != Some(1) && code(proxied) == Some(1)
            }
            (Kind::DirectoryServer389, Difference::Answers(_, Some(request), [direct, proxied]))
                if request.is_sasl() =>
            {
                code(direct) == Some(49) && code(proxied) == Some(14)
            }
            // Without the proxy, 389 DS gives a SASL PLAIN login the name from an earlier failed bind as its identity.
            (Kind::DirectoryServer389, Difference::Identity(_)) => {
                case.follows_plain_login_of_another(case.proxied.answers.len())
            }
            (Kind::DirectoryServer389, Difference::Answers(at, ..)) => case.follows_plain_login_of_another(*at),
            _ => false,
        },
    },
    Allowed {
        heading: "State left over from an earlier bind",
        applies: Applies::Always,
        explains: |case, _| {
            let refused = |answer: &Answer| {
                let has_controls = match answer.sent.request {
                    Some(request) => matches!(request, Request::BindWithPolicy(_) | Request::BindWithUnknownControl(_)),
                    None => !case.works().is_empty(),
                };
                has_controls && code(&answer.frames) == Some(2)
            };
            case.kind == Kind::DirectoryServer389 && case.direct.answers.iter().any(refused)
        },
    },
    Allowed {
        heading: "Malformed messages",
        applies: Applies::Always,
        explains: |case, difference| match difference {
            Difference::Others([direct, proxied]) => {
                let malformed = |frame: &Frame| frame.message_id() == 0 && frame.op() == 0x30;
                case.kind == Kind::OpenLdap && direct.iter().all(malformed) && proxied.is_empty()
            }
            _ => false,
        },
    },
    // The generated steps omit this case, because it cannot be distinguished from a correct password that is wrongly
    // rejected.
    Allowed { heading: "Password changes after a SASL bind", applies: Applies::Always, explains: |_, _| false },
    // The generated steps cannot use sealing. `samba/differences.rs` shows this difference with Samba's own client.
    Allowed { heading: "Kerberos or NTLM with signing or sealing", applies: Applies::Always, explains: |_, _| false },
    Allowed {
        heading: "SASL EXTERNAL",
        applies: Applies::WithOwnIdentity,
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
        heading: "Limits of shared connections",
        applies: Applies::WhileSharing,
        explains: |case, difference| {
            let unknown = |answer: &Answer| answer.sent.request == Some(Request::Unknown);
            (case.proxied.answers.iter().any(unknown) || case.works().iter().any(|work| work.needs_own_connection()))
                && case.limits.refused_requests > 0.0
                && case.is_cut_short(difference)
        },
    },
    Allowed {
        heading: "Limits of shared connections",
        applies: Applies::WhileSharing,
        explains: |case, difference| {
            matches!(case.works(), [Work::Photos(_)]) && case.limits.backlogs > 0.0 && case.is_cut_short(difference)
        },
    },
];

fn code(answer: &[Frame]) -> Option<u32> {
    answer.last().filter(|last| last.is_final()).map(Frame::code)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_allowed_difference_is_documented() {
        let page = include_str!("../../../docs/differences.md");
        let headings: Vec<&str> = page.lines().filter_map(|line| line.strip_prefix("## ")).collect();
        let mut rows: Vec<&str> = ALLOWED.iter().map(|row| row.heading).collect();
        rows.dedup();
        assert_eq!(headings, rows);
    }

    #[test]
    fn with_default_settings_no_allowed_difference_permits_a_disconnection() {
        let (open, closed) = (Outcome::default(), Outcome::closed());
        let (kind, step) = (Kind::OpenLdap, &Step::Idle);
        let limits = SharingLimits::default();
        let case = Case { kind, shares: false, own_identity: false, limits, step, direct: &open, proxied: &closed };
        let table = [Applies::Always, Applies::WhileSharing, Applies::WithOwnIdentity].map(|applies| Allowed {
            heading: "anything",
            applies,
            explains: |_, _| true,
        });
        let disconnection = Difference::State([State::Open, State::Closed]);
        assert_eq!(case.allowed_by(&table, &disconnection), None);
        assert!(Case { shares: true, ..case }.allowed_by(&table, &disconnection).is_some());
        assert!(case.allowed_by(&table, &Difference::State([State::Closed, State::Open])).is_some());
    }
}
