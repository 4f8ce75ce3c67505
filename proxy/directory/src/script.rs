//! Scripted misbehaviour: decides which requests get an unusual answer. `connection` carries it out.

use std::fmt;
use std::time::Duration;

use crate::entry::fold_name;
use crate::hold::Hold;
use crate::message;
use bindproxy_codec::bind_request::{self, Authentication};
use bindproxy_codec::frame::Peek;
use bindproxy_codec::{element, op};

/// The misbehaviour of a running directory. It is empty at first and can change at any time.
#[derive(Clone, Debug, Default)]
pub struct Script {
    rules: Vec<Rule>,
    pub on_accept: OnAccept,
    /// Closes connections after this idle time.
    pub close_idle_after: Option<Duration>,
    /// Sends a Notice of Disconnection before closing an idle connection.
    pub notice_when_idle: bool,
    /// Writes every length with four bytes, as Active Directory does.
    pub long_lengths: bool,
}

#[derive(Clone, Debug)]
struct Rule {
    request: Match,
    behaviour: Behaviour,
    remaining: Option<u32>,
}

/// Selects requests. All conditions that are set must hold.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Match {
    operation: Option<u8>,
    name: Option<String>,
    password: Option<Vec<u8>>,
}

impl fmt::Debug for Match {
    /// Never prints the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Match").field("operation", &self.operation).field("name", &self.name).finish_non_exhaustive()
    }
}

impl Match {
    /// Matches every request.
    pub fn any() -> Self {
        Self::default()
    }

    /// Matches requests with this operation tag ([`bindproxy_codec::op`]).
    pub fn operation(operation: u8) -> Self {
        Self { operation: Some(operation), ..Self::default() }
    }

    pub fn bind() -> Self {
        Self::operation(op::BIND_REQUEST)
    }

    pub fn search() -> Self {
        Self::operation(op::SEARCH_REQUEST)
    }

    /// Matches only requests for this name: the name of a bind, the base of a search, the entry of a modification, or
    /// the object identifier of an extended request.
    #[must_use]
    pub fn named(mut self, name: &str) -> Self {
        self.name = Some(fold_name(name));
        self
    }

    /// Matches only simple binds with this password.
    #[must_use]
    pub fn with_password(mut self, password: &str) -> Self {
        self.password = Some(password.as_bytes().to_vec());
        self
    }

    fn matches(&self, request: &Request<'_>) -> bool {
        let Self { operation, name, password } = self;
        operation.is_none_or(|operation| operation == request.operation)
            && password.as_deref().is_none_or(|password| request.password == Some(password))
            && name.as_deref().is_none_or(|name| request.name.as_deref() == Some(name))
    }
}

/// The treatment of a new connection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum OnAccept {
    #[default]
    Serve,
    /// Reads and answers nothing until the script changes.
    Hang,
    /// Closes the connection (FIN).
    Close,
    /// Resets the connection (RST).
    Reset,
    /// Sends these bytes, then serves the connection.
    Say(Vec<u8>),
}

/// The treatment of a request. With `evaluated`, the directory still processes it, so a failed bind counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Behaviour {
    /// Answers as usual. Use it to exempt a request from later rules.
    Ordinary,
    /// Sends no answer and keeps serving the connection.
    Silence { evaluated: bool },
    /// Sends no answer and stops reading, so that the client's data fills the socket buffer. Ends with
    /// [`crate::Announcement::Close`] or `Reset`.
    Stall { evaluated: bool },
    /// Closes the connection without an answer.
    Close { evaluated: bool },
    /// Resets the connection without an answer.
    Reset { evaluated: bool },
    /// Sends a Notice of Disconnection with this result code instead of an answer, then closes the connection.
    Notice { evaluated: bool, code: u32 },
    /// Sends these bytes instead of an answer.
    Garbage(Vec<u8>),
    /// Delays the usual answer. Later requests are answered meanwhile.
    Delay(Duration),
    /// Processes the request at once, and sends the usual answer after [`Hold::release`]. Later requests are answered
    /// meanwhile.
    Hold(Hold),
    /// Sends the usual answer byte by byte, with this pause after each.
    Trickle(Duration),
    /// Sends the usual answer after the answer to the next request, so that the two are out of order.
    AfterNext,
    /// Sends the usual answer with this wrong message ID, then with the right one.
    WrongIdFirst(u32),
    /// Sends the usual answer twice.
    Twice,
    /// Sends the usual answer with length fields of four bytes.
    LongLengths,
    /// Sends this result. A failure does not count towards a lock.
    Result(ScriptedResult),
    /// Sends these encoded operations with the message ID of the request.
    Operations(Vec<Vec<u8>>),
    /// Sends generated entries, then success. It sends no faster than the client reads.
    Entries {
        /// `u64::MAX` makes a search that never ends.
        count: u64,
        /// Size of each entry's only value.
        octets: usize,
        /// Pause after each entry.
        every: Duration,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScriptedResult {
    pub code: u32,
    pub matched_dn: Vec<u8>,
    pub diagnostic: Vec<u8>,
    /// Encoded controls ([`message::control`]).
    pub controls: Vec<Vec<u8>>,
    /// The tag of the response, if it should not match the request.
    pub tag: Option<u8>,
    /// Delay of the answer. Later requests are answered meanwhile.
    pub delay: Duration,
}

impl ScriptedResult {
    pub fn code(code: u32) -> Self {
        Self { code, ..Self::default() }
    }

    #[must_use]
    pub fn with_diagnostic(mut self, diagnostic: &str) -> Self {
        self.diagnostic = diagnostic.as_bytes().to_vec();
        self
    }

    /// Delays the answer.
    #[must_use]
    pub fn after(mut self, delay: Duration) -> Self {
        self.delay = delay;
        self
    }

    #[must_use]
    pub fn with_control(mut self, control: Vec<u8>) -> Self {
        self.controls.push(control);
        self
    }

    /// Encodes the response to the request with this message ID and operation tag.
    pub fn message(&self, message_id: u32, request: u8) -> Vec<u8> {
        let tag = self.tag.or_else(|| op::response_to(request)).unwrap_or(op::EXTENDED_RESPONSE);
        let operation = message::result(tag, self.code, &self.matched_dn, &self.diagnostic, b"");
        message::message(message_id, &operation, &self.controls)
    }
}

impl Script {
    /// Adds a rule. The first rule that matches a request applies.
    pub fn when(&mut self, request: Match, behaviour: Behaviour) -> &mut Self {
        self.rules.push(Rule { request, behaviour, remaining: None });
        self
    }

    /// Adds a rule that applies to the first `times` matching requests.
    pub fn times(&mut self, times: u32, request: Match, behaviour: Behaviour) -> &mut Self {
        self.rules.push(Rule { request, behaviour, remaining: Some(times) });
        self
    }

    /// Removes all misbehaviour.
    pub fn clear(&mut self) {
        *self = Self::default();
    }

    /// Returns the behaviour of the first matching rule, and uses up one of its applications.
    pub(crate) fn decide(&mut self, request: &Request<'_>) -> Option<Behaviour> {
        let at = self.rules.iter().position(|rule| rule.request.matches(request))?;
        let rule = &mut self.rules[at];
        if let Some(remaining) = &mut rule.remaining {
            *remaining = remaining.saturating_sub(1);
            if *remaining == 0 {
                return Some(self.rules.remove(at).behaviour);
            }
        }
        Some(rule.behaviour.clone())
    }

    pub(crate) fn has_rules(&self) -> bool {
        !self.rules.is_empty()
    }
}

/// The parts of a request that rules can match.
pub(crate) struct Request<'a> {
    pub(crate) operation: u8,
    pub(crate) name: Option<String>,
    pub(crate) password: Option<&'a [u8]>,
}

impl<'a> Request<'a> {
    pub(crate) fn read(frame: &'a [u8], peek: &Peek) -> Self {
        let (name, password) = match bind_request::parse(frame, peek) {
            Ok(bind) => {
                let password = match bind.authentication {
                    Authentication::Simple(password) => Some(password),
                    Authentication::Sasl { .. } | Authentication::Other(_) => None,
                };
                (Some(bind.name), password)
            }
            Err(_) => (first_string(frame, peek), None),
        };
        let name = name.map(|name| fold_name(&String::from_utf8_lossy(name)));
        Self { operation: peek.op, name, password }
    }
}

/// Returns the entry of a request that is not a bind, or the object identifier of an extended request.
fn first_string<'a>(frame: &'a [u8], peek: &Peek) -> Option<&'a [u8]> {
    let mut rest = frame.get(peek.op_offset..peek.total)?;
    let operation = element::take(&mut rest).ok()?;
    if operation.tag == op::DELETE_REQUEST {
        return Some(operation.body);
    }
    let mut body = operation.body;
    let first = element::take(&mut body).ok()?;
    matches!(first.tag, element::OCTET_STRING | 0x80).then_some(first.body)
}

#[cfg(test)]
mod tests {
    use super::*;
    use bindproxy_codec::{build, frame};

    fn decide(script: &mut Script, bytes: &[u8]) -> Option<Behaviour> {
        let peek = frame::peek(bytes, 10_000).unwrap().unwrap();
        script.decide(&Request::read(bytes, &peek))
    }

    #[test]
    fn the_first_matching_rule_applies_until_it_is_used_up() {
        let mut script = Script::default();
        script.times(2, Match::bind().named("CN=a, dc=b"), Behaviour::Twice);
        script.when(Match::bind().with_password("late"), Behaviour::Delay(Duration::from_secs(1)));
        let named = build::simple_bind(1, "cn=A,dc=b", b"late");
        assert_eq!(decide(&mut script, &named), Some(Behaviour::Twice));
        assert_eq!(decide(&mut script, &named), Some(Behaviour::Twice));
        assert_eq!(decide(&mut script, &named), Some(Behaviour::Delay(Duration::from_secs(1))));
        assert_eq!(decide(&mut script, &build::simple_bind(1, "cn=A,dc=b", b"other")), None);
        script.clear();
        assert_eq!(decide(&mut script, &named), None);
    }

    #[test]
    fn a_rule_can_match_searches_by_their_base() {
        let mut script = Script::default();
        script.when(Match::search().named("dc=b"), Behaviour::AfterNext);
        assert_eq!(decide(&mut script, &build::base_search(1, "DC=B", &[], 0)), Some(Behaviour::AfterNext));
        assert_eq!(decide(&mut script, &build::base_search(1, "dc=c", &[], 0)), None);
        assert_eq!(decide(&mut script, &build::simple_bind(1, "dc=b", b"x")), None);
    }

    #[test]
    fn debug_output_of_a_script_shows_no_password() {
        let mut script = Script::default();
        script.when(Match::bind().with_password("s3cret"), Behaviour::Twice);
        assert!(!format!("{script:?}").contains("s3cret") && !format!("{script:?}").contains("[115,"));
    }
}
