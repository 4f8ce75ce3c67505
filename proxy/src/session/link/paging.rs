//! The paged searches (RFC 2696) that a client has begun and not finished. Their cookies are valid only on the connection
//! that returned them. Does no I/O.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use bindproxy_core::time::ProcessTick;

use crate::codec::frame::Peek;
use crate::codec::{code, paged, result};
use crate::directory_server::endpoint::route::Progress;

/// Beyond this number of open searches, the oldest is forgotten. Active Directory remembers ten.
const MAX_COOKIES: usize = 64;
/// The size limit for storing a paged search request. A longer request is not stored, so the proxy cannot end that
/// search on the client's behalf.
const MAX_KEPT_REQUEST_BYTES: usize = 16 * 1024;

/// Boxed, because most sessions never page.
#[derive(Debug, Default)]
pub(super) struct Paging(Option<Box<Searches>>);

#[derive(Debug, Default)]
struct Searches {
    requested: Vec<Page>,
    open: Vec<Search>,
    /// True if the directory may still keep a search that is not listed here.
    has_lost_track: bool,
}

/// A page that has been requested and not yet answered.
#[derive(Debug)]
struct Page {
    peek: Peek,
    progress: Progress,
    /// The bytes of the search request. They are stored only if the search runs on a shared connection.
    request: Option<Box<[u8]>>,
}

#[derive(Debug)]
struct Search {
    progress: Progress,
    /// The hash of the cookie that the client may use, or `None` if the proxy could not read it.
    cookie: Option<u64>,
    /// The request that ends this search at the directory. It is sent if the client loses its turn on a shared
    /// connection, where only one client at a time may run paged searches.
    ending: Option<Vec<u8>>,
}

impl Paging {
    pub(super) fn is_open(&self) -> bool {
        self.0.as_ref().is_some_and(|searches| !searches.requested.is_empty() || !searches.open.is_empty())
    }

    pub(super) fn progress(&self) -> impl Iterator<Item = Progress> {
        let requested = self.0.iter().flat_map(|searches| &searches.requested).map(|page| page.progress);
        requested.chain(self.0.iter().flat_map(|searches| &searches.open).map(|search| search.progress))
    }

    /// Returns whether the directory has returned the last page of every paged search.
    pub(super) fn is_finished(&self) -> bool {
        !self.is_open() && self.0.as_ref().is_none_or(|searches| !searches.has_lost_track)
    }

    pub(super) fn awaits(&self, message_id: u32) -> bool {
        self.0.as_ref().is_some_and(|searches| searches.requested.iter().any(|page| page.peek.message_id == message_id))
    }

    /// Returns whether a request begins a paged search, or continues one that this client began.
    ///
    /// The cookies of 389 DS are just 0, 1, 2 and so on. On a shared connection, a client that sent an old or invented
    /// cookie could get the next page of another client's search.
    pub(super) fn allows(&self, request: &[u8], peek: &Peek) -> bool {
        paged::cookie(request, peek).is_ok_and(|cookie| cookie.is_empty() || self.index_of(cookie).is_some())
    }

    pub(super) fn request(&mut self, request: &[u8], peek: &Peek, is_shared: bool, now: ProcessTick) {
        let kept = (is_shared && request.len() <= MAX_KEPT_REQUEST_BYTES).then(|| request.into());
        let mut progress = Progress::beginning(now);
        if let Ok(cookie @ [_, ..]) = paged::cookie(request, peek)
            && let Some(index) = self.index_of(cookie)
        {
            progress.began = self.searches().open.remove(index).progress.began;
        }
        self.searches().requested.push(Page { peek: *peek, progress, request: kept });
    }

    /// Records the result of a page.
    pub(super) fn answer(&mut self, answer: &[u8], peek: &Peek, now: ProcessTick) {
        let page = self.take_page(peek.message_id);
        let searches = self.searches();
        match paged::cookie(answer, peek).ok() {
            Some([]) => searches.has_lost_track |= result::code_of(answer, peek) != Some(code::SUCCESS),
            cookie => {
                let progress =
                    Progress { began: page.as_ref().map_or(now, |page| page.progress.began), last_step: now };
                let ending = page.zip(cookie).and_then(|(page, cookie)| page.ending(cookie));
                searches.open.push(Search { progress, cookie: cookie.map(hash), ending });
            }
        }
        if searches.open.len() > MAX_COOKIES {
            searches.open.remove(0);
            searches.has_lost_track = true;
        }
    }

    /// Stops waiting for a page.
    pub(super) fn abandon(&mut self, message_id: u32) {
        if self.take_page(message_id).is_some() {
            self.searches().has_lost_track = true;
        }
    }

    /// Returns the requests that would end this client's unfinished paged searches on a shared connection.
    pub(super) fn endings(&self) -> Vec<Vec<u8>> {
        self.0.iter().flat_map(|searches| &searches.open).filter_map(|search| search.ending.clone()).collect()
    }

    fn take_page(&mut self, message_id: u32) -> Option<Page> {
        let requested = &mut self.0.as_mut()?.requested;
        requested.iter().position(|page| page.peek.message_id == message_id).map(|index| requested.remove(index))
    }

    fn searches(&mut self) -> &mut Searches {
        self.0.get_or_insert_default()
    }

    fn index_of(&self, cookie: &[u8]) -> Option<usize> {
        let open = &self.0.as_ref()?.open;
        [Some(hash(cookie)), None].iter().find_map(|wanted| open.iter().position(|search| search.cookie == *wanted))
    }
}

impl Page {
    fn ending(&self, cookie: &[u8]) -> Option<Vec<u8>> {
        paged::ending(self.request.as_deref()?, &self.peek, cookie).ok()
    }
}

fn hash(cookie: &[u8]) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(cookie)
}
