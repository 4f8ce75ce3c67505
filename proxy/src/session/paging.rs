//! The paged searches (RFC 2696) that a client has begun and not finished. Their cookies are valid only on the connection
//! that returned them. Does no I/O.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use crate::codec::frame::Peek;
use crate::codec::paged;

/// Beyond this number of open searches, the oldest is forgotten. Active Directory remembers ten.
const MAX_COOKIES: usize = 64;

/// Boxed, because most sessions never page.
#[derive(Debug, Default)]
pub(super) struct Paging(Option<Box<Searches>>);

#[derive(Debug, Default)]
struct Searches {
    /// The message IDs of the pages that are on their way.
    requested: Vec<u32>,
    /// Hashes of the cookies that the client may use. `None` stands for one that the proxy could not read.
    cookies: Vec<Option<u64>>,
}

impl Paging {
    pub(super) fn is_open(&self) -> bool {
        self.0.as_ref().is_some_and(|searches| !searches.requested.is_empty() || !searches.cookies.is_empty())
    }

    pub(super) fn awaits(&self, message_id: u32) -> bool {
        self.0.as_ref().is_some_and(|searches| searches.requested.contains(&message_id))
    }

    /// Returns whether a request begins a search, or continues one of this client. The cookies of 389 DS are 0, 1, 2...,
    /// so on a shared connection any other would take a page from another client.
    pub(super) fn allows(&self, request: &[u8], peek: &Peek) -> bool {
        paged::cookie(request, peek).is_ok_and(|cookie| cookie.is_empty() || self.place_of(cookie).is_some())
    }

    pub(super) fn request(&mut self, request: &[u8], peek: &Peek) {
        self.searches().requested.push(peek.message_id);
        if let Ok(cookie @ [_, ..]) = paged::cookie(request, peek)
            && let Some(place) = self.place_of(cookie)
        {
            self.searches().cookies.remove(place);
        }
    }

    /// Records the result of a page.
    pub(super) fn answer(&mut self, result: &[u8], peek: &Peek) {
        self.forget(peek.message_id);
        let cookies = &mut self.searches().cookies;
        match paged::cookie(result, peek) {
            Ok([]) => {}
            cookie => cookies.push(cookie.ok().map(hash)),
        }
        if cookies.len() > MAX_COOKIES {
            cookies.remove(0);
        }
    }

    /// Stops waiting for a page.
    pub(super) fn forget(&mut self, message_id: u32) {
        if let Some(searches) = &mut self.0
            && let Some(place) = searches.requested.iter().position(|&requested| requested == message_id)
        {
            searches.requested.remove(place);
        }
    }

    fn searches(&mut self) -> &mut Searches {
        self.0.get_or_insert_default()
    }

    fn place_of(&self, cookie: &[u8]) -> Option<usize> {
        let cookies = &self.0.as_ref()?.cookies;
        [Some(hash(cookie)), None].iter().find_map(|wanted| cookies.iter().position(|known| known == wanted))
    }
}

fn hash(cookie: &[u8]) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(cookie)
}
