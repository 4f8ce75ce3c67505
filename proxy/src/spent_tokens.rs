//! Tracks status page sessions that were signed out, and forms that were submitted. Both are signed tokens, which would
//! otherwise stay valid on every member.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// The number of tokens that fit into one reply to another cluster member.
const MAX_TOKENS: usize = 2_048;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    pub id: u64,
    /// When the token expires, in seconds since 1970.
    pub ends: u64,
}

/// The spent tokens that members exchange and keep across a restart. Lists can be merged in any order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TokenList {
    /// The expiry time of each token, by ID.
    ends: BTreeMap<u64, u64>,
    /// The latest expiry time of any token that was dropped from a full list. Every token that expires by then counts
    /// as spent. Otherwise, a user could make another user's signed-out session valid again by signing in and out often
    /// enough.
    dropped_until: u64,
}

impl TokenList {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    fn trim(&mut self, since_1970: Duration) {
        self.ends.retain(|_, ends| *ends > since_1970.as_secs());
        if self.ends.len() > MAX_TOKENS {
            let mut ends: Vec<u64> = self.ends.values().copied().collect();
            let (_, &mut last_dropped, _) = ends.select_nth_unstable(self.ends.len() - MAX_TOKENS - 1);
            self.ends.retain(|_, ends| *ends > last_dropped);
            self.dropped_until = self.dropped_until.max(last_dropped);
        }
    }
}

#[derive(Debug, Default)]
pub struct SpentTokens(Mutex<TokenList>);

impl SpentTokens {
    /// Returns false if the list already has the token.
    pub fn spend(&self, token: Token, since_1970: Duration) -> bool {
        let mut list = self.0.lock();
        let is_new = list.ends.insert(token.id, token.ends).is_none();
        list.trim(since_1970);
        is_new
    }

    pub fn may_be_spent(&self, token: Token) -> bool {
        let list = self.0.lock();
        token.ends <= list.dropped_until || list.ends.contains_key(&token.id)
    }

    pub fn list(&self) -> TokenList {
        self.0.lock().clone()
    }

    pub fn merge(&self, TokenList { ends, dropped_until }: TokenList, since_1970: Duration) {
        let mut list = self.0.lock();
        list.ends.extend(ends);
        list.dropped_until = list.dropped_until.max(dropped_until);
        list.trim(since_1970);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_of_signed_out_tokens_stays_bounded_without_making_any_of_them_valid_again() {
        let (spent, now) = (SpentTokens::default(), Duration::from_secs(1));
        let token = |id| Token { id, ends: 100 + id };
        assert!((0..3_000).all(|id| spent.spend(token(id), now)));
        assert!(!spent.spend(token(2_999), now));
        assert_eq!(spent.list().ends.len(), MAX_TOKENS);

        let other = SpentTokens::default();
        other.merge(serde_json::from_str(&serde_json::to_string(&spent.list()).unwrap()).unwrap(), now);
        assert!((0..3_000).all(|id| other.may_be_spent(token(id))) && !other.may_be_spent(token(3_000)));
        other.merge(TokenList::default(), Duration::from_secs(4_000));
        assert!(other.list().ends.is_empty());
    }
}
