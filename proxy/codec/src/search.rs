//! The proxy's own searches, and the entries that answer them. Entries for clients are never decoded.

use rasn_ldap::{LdapMessage, LdapString, ProtocolOp, SearchRequest, SearchRequestDerefAliases, SearchRequestScope};

use crate::element;
pub use crate::filter::{Filter, FilterError};

/// An entry nests five levels; anything deeper is not one.
const MAX_DEPTH: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Search {
    pub base: String,
    pub scope: Scope,
    pub filter: Filter,
    pub attributes: Vec<String>,
    pub size_limit: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The entry `base` itself.
    Base,
    /// `base` and everything below it.
    Subtree,
}

impl Search {
    /// Returns the search of the entry `base` itself.
    pub fn of_entry(base: impl Into<String>, attributes: &[&str]) -> Self {
        Self {
            base: base.into(),
            scope: Scope::Base,
            filter: Filter::present("objectClass"),
            attributes: names(attributes),
            size_limit: 1,
        }
    }

    pub(crate) fn operation(self, time_limit_seconds: u32) -> ProtocolOp {
        let Self { base, scope, filter, attributes, size_limit } = self;
        ProtocolOp::SearchRequest(SearchRequest::new(
            base.into(),
            match scope {
                Scope::Base => SearchRequestScope::BaseObject,
                Scope::Subtree => SearchRequestScope::WholeSubtree,
            },
            SearchRequestDerefAliases::NeverDerefAliases,
            size_limit,
            time_limit_seconds,
            false,
            filter.into_inner(),
            attributes.into_iter().map(LdapString::from).collect(),
        ))
    }
}

/// Returns the attributes of a [`Search`].
pub fn names(attributes: &[&str]) -> Vec<String> {
    attributes.iter().map(|&attribute| attribute.to_owned()).collect()
}

/// A decoded SearchResultEntry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    pub dn: String,
    pub attributes: Vec<(String, Vec<Vec<u8>>)>,
}

impl Entry {
    /// Decodes a message, or returns `None` if it contains no entry.
    pub fn parse(message: &[u8]) -> Option<Self> {
        element::check_depth(message, MAX_DEPTH).ok()?;
        let ProtocolOp::SearchResEntry(entry) = rasn::ber::decode::<LdapMessage>(message).ok()?.protocol_op else {
            return None;
        };
        let attributes = entry.attributes.into_iter().map(|attribute| {
            (attribute.r#type.0, attribute.vals.to_vec().into_iter().map(|value| value.to_vec()).collect())
        });
        Some(Self { dn: entry.object_name.0, attributes: attributes.collect() })
    }

    /// Returns the DN in the start of a SearchResultEntry, unless too little of it has arrived.
    pub fn name_in<'m>(message: &'m [u8], peek: &crate::frame::Peek) -> Option<&'m [u8]> {
        let after_tag = message.get(peek.op_offset + 1..)?;
        let length = element::read_length(after_tag).ok()??;
        Some(element::take(&mut after_tag.get(length.octets..)?).ok()?.body)
    }

    pub fn values(&self, name: &str) -> &[Vec<u8>] {
        let found = self.attributes.iter().find(|(attribute, _)| attribute.eq_ignore_ascii_case(name));
        found.map_or(&[], |(_, values)| values)
    }

    /// Returns the first value of an attribute, if it is UTF-8.
    pub fn text(&self, name: &str) -> Option<&str> {
        std::str::from_utf8(self.values(name).first()?).ok()
    }

    pub fn has_value(&self, name: &str, value: impl AsRef<[u8]>) -> bool {
        self.values(name).iter().any(|present| present.eq_ignore_ascii_case(value.as_ref()))
    }
}
