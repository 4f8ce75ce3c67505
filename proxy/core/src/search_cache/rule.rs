//! One rule of the configuration: which searches it matches, and which writes affect it.

use std::cell::OnceCell;

use bindproxy_codec::dn::Dn;
use bindproxy_codec::name::FoldedName;
use bindproxy_codec::search_request::SearchRequest;
use bindproxy_codec::shape::Shape;
use bindproxy_config::SearchRule;

use crate::client_origin::ClientOrigin;
use crate::time::Tick;

/// The identity under which a search runs.
#[derive(Clone, Copy)]
pub enum Identity<'a> {
    Anonymous,
    /// The name of a successful bind, as the client sent it.
    Bound(&'a [u8]),
    /// The name and the cluster time of the bind, for Active Directory, which fixes a connection's rights when it
    /// binds.
    ///
    /// Answers are shared only among the logins of one TTL period. If a user is removed from a group, the user's old
    /// connection still has the group's access. That connection would otherwise keep filling the cache for the user's
    /// new logins for as long as it stays open.
    BoundAt(&'a [u8], Tick),
    /// Only the directory knows what the client may see. Its searches are counted, but never cached.
    Uncertain,
}

/// The field of a rule that a search does not satisfy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mismatch {
    Attributes,
    Filter,
    Base,
    Identities,
}

/// A search and its identity. Names are normalized only if a rule needs to compare them, and once for all rules.
pub struct ParsedSearch<'a> {
    pub(super) identity: Identity<'a>,
    /// Set if the directory may answer local and remote clients differently.
    pub(super) origin: Option<ClientOrigin>,
    pub(super) request: &'a SearchRequest<'a>,
    base: OnceCell<Option<Dn>>,
    name: OnceCell<FoldedName>,
}

impl<'a> ParsedSearch<'a> {
    pub fn new(identity: Identity<'a>, origin: Option<ClientOrigin>, request: &'a SearchRequest<'a>) -> Self {
        Self { identity, origin, request, base: OnceCell::new(), name: OnceCell::new() }
    }

    pub(super) fn base(&self) -> Option<&Dn> {
        self.base.get_or_init(|| Dn::parse(self.request.base)).as_ref()
    }

    /// Returns the client's normalized bind name, or `None` for an anonymous client.
    pub(super) fn name(&self) -> Option<&[u8]> {
        match self.identity {
            Identity::Anonymous => None,
            Identity::Uncertain => Some(&[]),
            Identity::Bound(name) | Identity::BoundAt(name, _) => {
                Some(self.name.get_or_init(|| FoldedName::new(name)).as_bytes())
            }
        }
    }
}

pub struct Rule {
    pub config: SearchRule,
    base: Dn,
    shape: Option<Shape>,
    /// The identities that the rule matches, in the form that [`ParsedSearch::name`] returns.
    identities: Option<Vec<Option<Vec<u8>>>>,
    depends_on: Option<Vec<Dn>>,
}

impl Rule {
    /// Returns `None` for a rule that the configuration loader rejects.
    pub fn new(config: &SearchRule) -> Option<Self> {
        let folded = |name: &String| {
            (name != SearchRule::ANONYMOUS).then(|| FoldedName::new(name.as_bytes()).as_bytes().to_vec())
        };
        Some(Self {
            base: Dn::parse(&config.base)?,
            shape: config.filter.as_deref().map(Shape::parse).transpose().ok()?,
            identities: config.identities.as_ref().map(|names| names.iter().map(folded).collect()),
            depends_on: config.depends_on.as_ref().and_then(|names| names.iter().map(Dn::parse).collect()),
            config: config.clone(),
        })
    }

    /// Returns why the rule does not match a search, or `None` if it does.
    pub fn explain(&self, identity: Identity<'_>, request: &SearchRequest<'_>) -> Option<Mismatch> {
        self.mismatch(&ParsedSearch::new(identity, None, request))
    }

    /// Tests the cheap fields first, because every search of every client passes through here.
    pub(super) fn mismatch(&self, search: &ParsedSearch<'_>) -> Option<Mismatch> {
        let has_all = |allowed: &Vec<String>| {
            search.request.attributes().all(|name| allowed.iter().any(|one| name.eq_ignore_ascii_case(one.as_bytes())))
        };
        if !self.config.attributes.as_ref().is_none_or(has_all) {
            Some(Mismatch::Attributes)
        } else if !self.shape.as_ref().is_none_or(|shape| shape.matches(search.request.filter)) {
            Some(Mismatch::Filter)
        } else if !search.base().is_some_and(|base| base.is_within(&self.base)) {
            Some(Mismatch::Base)
        } else if !self
            .identities
            .as_ref()
            .is_none_or(|names| names.iter().any(|name| name.as_deref() == search.name()))
        {
            Some(Mismatch::Identities)
        } else {
            None
        }
    }

    /// Returns whether writing `entry` may change the results of this rule's searches. An entry above a subtree counts,
    /// because it may hold the access rules.
    pub(super) fn depends_on(&self, entry: &Dn) -> bool {
        self.depends_on.as_ref().is_none_or(|subtrees| subtrees.iter().any(|subtree| !subtree.is_apart_from(entry)))
    }
}
