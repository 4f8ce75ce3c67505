//! Reads from a request what the access log shows of it: names, but no password, written value or control. Does no I/O.
//!
//! Tags are not checked where the position tells the meaning. slapd does not check them either, so a client could
//! otherwise hide the target of a write behind an unusual tag.

use super::filter;
use super::record::{Identity, Request, Scope, WriteKind};
use super::text::{CUT, Text};
use crate::codec::attribute::may_be_secret;
use crate::codec::bind_request::{self, Authentication};
use crate::codec::dn::Dn;
use crate::codec::element::{self, Element};
use crate::codec::frame::Peek;
use crate::codec::{extended, modify, oid, op};
use crate::config::AuditOperation;

const MAX_DN_BYTES: usize = 512;
/// The length limit for the name of an attribute or of a SASL mechanism.
const MAX_NAME_BYTES: usize = 64;
const MAX_ATTRIBUTES: usize = 64;

/// Returns the identity of a client that has logged in with this name.
pub fn named(name: &[u8]) -> Identity {
    Identity::Named(Text::of(name, MAX_DN_BYTES))
}

/// Describes a bind, and returns the identity that it asks for.
pub fn of_bind(message: &[u8], peek: &Peek) -> (Identity, Request) {
    let (identity, unproven_name) = match bind_request::parse(message, peek).map(|it| (it.name, it.authentication)) {
        Ok(([], Authentication::Simple(_))) => (Identity::Anonymous, None),
        Ok((name, Authentication::Simple([]))) => (Identity::Anonymous, Some(Text::of(name, MAX_DN_BYTES))),
        Ok((name, Authentication::Simple(_))) => (named(name), None),
        // The directory ignores the name of a SASL bind, so Mallory could log in as herself and put Alice there.
        Ok((_, Authentication::Sasl { mechanism })) => {
            (Identity::Sasl { mechanism: Text::of(mechanism, MAX_NAME_BYTES) }, None)
        }
        Ok((_, Authentication::Other(_))) | Err(_) => (Identity::Unknown, None),
    };
    (identity, Request::Bind { unproven_name })
}

/// Describes a request other than a bind. Returns `None` unless it is of a kind that is `logged`.
pub fn of_operation(message: &[u8], peek: &Peek, by: &Identity, logged: &[AuditOperation]) -> Option<Request> {
    let is_read = matches!(peek.op, op::SEARCH_REQUEST | op::COMPARE_REQUEST);
    if !logged.contains(if is_read { &AuditOperation::Searches } else { &AuditOperation::Writes }) {
        return None;
    }
    let operation = element::each(&message[peek.op_offset..]).next();
    let part = |index| part_of(operation?, index);
    let entry = || dn(part(0)?);
    let listed = || element::each(part(1).map_or(&[], |list| list.body));
    Some(match peek.op {
        op::SEARCH_REQUEST => {
            Request::Search { base: entry(), scope: part(1).and_then(scope), filter: part(6).map(filter::text_of) }
        }
        op::COMPARE_REQUEST => Request::Compare { entry: entry(), attributes: names(part(1).into_iter()) },
        op::ADD_REQUEST => Request::Write { kind: WriteKind::Add, entry: entry(), attributes: names(listed()) },
        op::DELETE_REQUEST => {
            Request::Write { kind: WriteKind::Delete, entry: operation.and_then(dn), attributes: Vec::new() }
        }
        op::MODIFY_REQUEST => {
            let entry = entry();
            let kind = match modify::password_change(message, peek) {
                Ok(Some(_)) => password_kind(by, entry.as_deref(), listed().any(deletes_old_password)),
                Ok(None) | Err(_) => WriteKind::Modify,
            };
            Request::Write { kind, entry, attributes: names(listed().filter_map(|change| part_of(change, 1))) }
        }
        op::MODIFY_DN_REQUEST => {
            let new_name = modify::new_name(message, peek).ok().map(|name| Text::of(&name, MAX_DN_BYTES));
            Request::Rename { entry: entry(), new_name }
        }
        op::EXTENDED_REQUEST if part(0)?.body == oid::PASSWORD_MODIFY => {
            password_modify(part(1).map(|value| value.body), by)
        }
        _ => return None,
    })
}

/// Describes the extended operation of RFC 3062.
fn password_modify(value: Option<&[u8]>, by: &Identity) -> Request {
    const OLD_PASSWORD: u8 = 0x81;
    let (kind, entry) = match (extended::password_modify_user(value), by) {
        (None | Some([]), Identity::Named(name)) => (WriteKind::PasswordChange, Some(name.clone())),
        (None | Some([]), Identity::Anonymous | Identity::Sasl { .. } | Identity::Unknown) => {
            (WriteKind::PasswordChange, None)
        }
        (Some(user), _) => {
            let user = Text::of(user, MAX_DN_BYTES);
            let fields = value.and_then(|value| element::each(value).next()).map_or(&[][..], |fields| fields.body);
            let has_old_password = element::each(fields).any(|field| field.tag == OLD_PASSWORD);
            (password_kind(by, Some(&user), has_old_password), Some(user))
        }
    };
    Request::Write { kind, entry, attributes: Vec::new() }
}

/// Tells a change of one's own password from a reset of somebody else's.
///
/// Alice logs in as `alice@corp.example` or by Kerberos, and changes the password of `CN=Alice Moreau,...`. The proxy
/// cannot compare these names, so it decides as Active Directory does: it is a change if she gives the old password.
fn password_kind(by: &Identity, entry: Option<&str>, has_old_password: bool) -> WriteKind {
    let is_own = match (by, entry) {
        (Identity::Named(name), Some(entry)) => match (Dn::parse(name), Dn::parse(entry)) {
            (Some(name), Some(entry)) => name.folded().as_bytes() == entry.folded().as_bytes(),
            _ => has_old_password || name.eq_ignore_ascii_case(entry),
        },
        _ => has_old_password,
    };
    if is_own { WriteKind::PasswordChange } else { WriteKind::PasswordReset }
}

fn deletes_old_password(change: Element<'_>) -> bool {
    const DELETE: &[u8] = &[1];
    let attribute = |index| part_of(part_of(change, 1)?, index);
    part_of(change, 0).is_some_and(|operation| operation.body == DELETE)
        && attribute(0).is_some_and(|name| may_be_secret(name.body))
        && attribute(1).is_some_and(|values| !values.body.is_empty())
}

/// Returns the name with which each of `attributes` begins, without repetitions.
fn names<'a>(attributes: impl Iterator<Item = Element<'a>>) -> Vec<String> {
    let mut names: Vec<&[u8]> = Vec::new();
    for name in attributes.filter_map(|attribute| string(part_of(attribute, 0)?)) {
        if !names.contains(&name) {
            names.push(name);
        }
        if names.len() > MAX_ATTRIBUTES {
            break;
        }
    }
    let cut = (names.len() > MAX_ATTRIBUTES).then(|| CUT.to_owned());
    names.iter().take(MAX_ATTRIBUTES).map(|name| Text::of(name, MAX_NAME_BYTES)).chain(cut).collect()
}

fn scope(scope: Element<'_>) -> Option<Scope> {
    let number = usize::try_from(element::integer(scope.body).ok()?).ok()?;
    [Scope::Base, Scope::OneLevel, Scope::Subtree, Scope::Children].get(number).copied()
}

fn dn(name: Element<'_>) -> Option<String> {
    string(name).map(|name| Text::of(name, MAX_DN_BYTES))
}

/// Returns `None` for a constructed element. In a request that lacks a name, that would be the list of values.
fn string(element: Element<'_>) -> Option<&[u8]> {
    const CONSTRUCTED: u8 = 0x20;
    (element.tag & CONSTRUCTED == 0).then_some(element.body)
}

fn part_of(sequence: Element<'_>, index: usize) -> Option<Element<'_>> {
    element::each(sequence.body).nth(index)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::frame;

    const ALICE: &str = "uid=alice,dc=corp";

    fn tagged(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
        let (mut encoded, body) = (Vec::new(), parts.concat());
        element::put_header(&mut encoded, tag, body.len());
        [encoded, body].concat()
    }

    fn text(text: &str) -> Vec<u8> {
        tagged(element::OCTET_STRING, &[text.as_bytes()])
    }

    fn described(operation: &[u8], by: &Identity) -> Request {
        let message = tagged(element::SEQUENCE, &[&[2, 1, 1], operation]);
        let peek = frame::peek(&message, usize::MAX).unwrap().unwrap();
        of_operation(&message, &peek, by, &[AuditOperation::Writes]).unwrap()
    }

    fn modification(changes: &[(u8, &str)]) -> Vec<u8> {
        let change = |&(operation, name): &(u8, &str)| {
            let attribute = tagged(element::SEQUENCE, &[&text(name), &tagged(element::SET, &[&text("value")])]);
            tagged(element::SEQUENCE, &[&[element::ENUMERATED, 1, operation], &attribute])
        };
        let changes: Vec<u8> = changes.iter().flat_map(change).collect();
        tagged(op::MODIFY_REQUEST, &[&text(ALICE), &tagged(element::SEQUENCE, &[&changes])])
    }

    #[test]
    fn the_old_password_tells_a_change_from_a_reset_only_if_the_bind_name_is_not_comparable_to_the_dn() {
        let (replace, exchange) = (&[(2, "unicodePwd")][..], &[(1, "unicodePwd"), (0, "unicodePwd")][..]);
        for (by, changes, kind) in [
            (named(b"UID=Alice, dc=corp"), replace, WriteKind::PasswordChange),
            (named(b"uid=bob,dc=corp"), exchange, WriteKind::PasswordReset),
            (named(b"alice@corp.example"), exchange, WriteKind::PasswordChange),
            (named(b"admin@corp.example"), replace, WriteKind::PasswordReset),
            (Identity::Unknown, exchange, WriteKind::PasswordChange),
        ] {
            let expected = Request::Write { kind, entry: Some(ALICE.into()), attributes: vec!["unicodePwd".into()] };
            assert_eq!(described(&modification(changes), &by), expected, "{by:?}");
        }
    }

    #[test]
    fn a_long_list_of_attributes_is_cut_and_still_shows_a_password_change() {
        let names: Vec<_> = (0..1000).map(|number| format!("a{number}")).collect();
        let changes: Vec<_> = names.iter().map(|name| (2, name.as_str())).chain([(2, "userPassword")]).collect();
        let attributes = names[..MAX_ATTRIBUTES].iter().cloned().chain([CUT.into()]).collect();
        let expected = Request::Write { kind: WriteKind::PasswordReset, entry: Some(ALICE.into()), attributes };
        assert_eq!(described(&modification(&changes), &Identity::Anonymous), expected);
    }

    #[test]
    fn attribute_values_sent_in_place_of_a_name_are_not_logged() {
        let nameless =
            tagged(element::SEQUENCE, &[&tagged(element::SEQUENCE, &[&tagged(element::SET, &[&text("s")])])]);
        let expected = Request::Write { kind: WriteKind::Add, entry: None, attributes: Vec::new() };
        assert_eq!(described(&tagged(op::ADD_REQUEST, &[&nameless, &nameless]), &Identity::Anonymous), expected);
    }
}
