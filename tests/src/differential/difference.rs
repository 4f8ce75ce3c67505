//! Finds the differences between the outcomes of one test step with and without the proxy. Does no I/O.

use std::fmt;

use bindproxy::codec::control::Control;
use bindproxy::codec::{code, op};

use super::outcome::{Answer, Outcome, State};
use super::searches::{VIEW_RESPONSE, split_cookie};
use super::step::Request;
use super::wire::Answered;
use crate::ldap::Frame;
use crate::request::PAGED_RESULTS;

/// One difference between a direct connection and one through the proxy. Of two values, the first is from the directory
/// itself, and the second from the proxy.
#[derive(Clone, Debug)]
pub enum Difference {
    /// The answers to a request differ. The number is the request's position in the test step.
    Answers(usize, Option<Request>, [Vec<Frame>; 2]),
    /// The messages that answer no request differ.
    Others([Vec<Frame>; 2]),
    State([State; 2]),
    Identity([String; 2]),
}

/// Every difference between what the directory did and what the proxy did.
pub fn differences(direct: &Outcome, proxied: &Outcome) -> Vec<Difference> {
    let mut found = Vec::new();
    for (at, (left, right)) in direct.answers.iter().zip(&proxied.answers).enumerate() {
        // If the connection ended on one side only, that is one difference. The answers that are missing because of it
        // are not reported too.
        let missing = |answer: &Answer| answer.sent.answered != Answered::Always && !answer.is_complete();
        if !same(&left.frames, &right.frames) && !missing(left) && !missing(right) {
            found.push(Difference::Answers(at, left.sent.request, [left.frames.clone(), right.frames.clone()]));
        }
    }
    if direct.others != proxied.others {
        found.push(Difference::Others([direct.others.clone(), proxied.others.clone()]));
    }
    if direct.state != proxied.state {
        found.push(Difference::State([direct.state, proxied.state]));
    }
    if let (Some(left), Some(right)) = (&direct.identity, &proxied.identity)
        && left != right
    {
        found.push(Difference::Identity([left.clone(), right.clone()]));
    }
    found
}

/// Whether the answers are equal, apart from what a server generates anew each time: SASL challenges and cookies.
fn same(direct: &[Frame], proxied: &[Frame]) -> bool {
    match (direct, proxied) {
        ([left], [right]) if left.op() == op::BIND_RESPONSE && right.op() == op::BIND_RESPONSE => {
            let (left_result, right_result) = (left.result(), right.result());
            left == right
                || (left_result.code == code::SASL_BIND_IN_PROGRESS
                    && right_result.code == left_result.code
                    && left_result.diagnostic == right_result.diagnostic)
        }
        ([left_entries @ .., left], [right_entries @ .., right])
            if left.op() == op::SEARCH_RESULT_DONE && right.op() == op::SEARCH_RESULT_DONE =>
        {
            left_entries == right_entries && (left == right || same_but_for_cookies(left, right))
        }
        _ => direct == proxied,
    }
}

fn same_but_for_cookies(direct: &Frame, proxied: &Frame) -> bool {
    let (left, right) = (direct.result(), proxied.result());
    let same_control = |(left, right): (Control<'_>, Control<'_>)| {
        let has_cookie = [PAGED_RESULTS, VIEW_RESPONSE].iter().any(|oid| oid.as_bytes() == left.oid);
        let [one, other] = [left, right].map(|control| {
            let (numbers, cookie) = split_cookie(control.value.unwrap_or_default());
            (control.oid, control.critical, numbers, cookie.is_empty())
        });
        if has_cookie { one == other } else { left.whole == right.whole }
    };
    left.operation == right.operation
        && left.controls.iter().count() == right.controls.iter().count()
        && left.controls.iter().zip(right.controls.iter()).all(same_control)
}

/// Describes the first message that differs from `other`, and the last message.
fn brief(frames: &[Frame], other: &[Frame]) -> String {
    let at = frames.iter().zip(other).take_while(|(one, other)| one == other).count();
    format!(
        "{} messages, {at} of them alike, then {:?}, last {:?}",
        frames.len(),
        frames.get(at),
        frames.get(at + 1..).and_then(<[_]>::last)
    )
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Answers(at, request, [direct, proxied]) => {
                let request = request.map(|request| format!(", {request:?}")).unwrap_or_default();
                let (direct, proxied) = (brief(direct, proxied), brief(proxied, direct));
                write!(f, "answers to request {at}{request}\n  directly: {direct}\n  proxied:  {proxied}")
            }
            Self::Others([direct, proxied]) => {
                write!(f, "messages that answer nothing\n  directly: {direct:?}\n  proxied:  {proxied:?}")
            }
            Self::State([direct, proxied]) => {
                write!(f, "the connection\n  directly: {direct:?}\n  proxied:  {proxied:?}")
            }
            Self::Identity([direct, proxied]) => {
                write!(f, "who the client is\n  directly: {direct:?}\n  proxied:  {proxied:?}")
            }
        }
    }
}
