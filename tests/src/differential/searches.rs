//! Encodes [`Work`] as requests, and tracks what a client has to remember for it: cookies, and the searches that it has
//! left unfinished at the directory. Does no I/O.

use bindproxy::codec::element;

use super::step::Kind;
use super::work::{LISTED, PAGED_SEARCHES, Work};
use crate::ber;
use crate::ldap::Frame;
use crate::request::{self, PAGED_RESULTS, Scope};

const SORT: &str = "1.2.840.113556.1.4.473";
const VIEW: &str = "2.16.840.1.113730.3.4.9";
pub const VIEW_RESPONSE: &str = "2.16.840.1.113730.3.4.10";
/// The maximum number of virtual list views and sorted paged searches that a client opens on one connection. slapd has
/// room for five, but the proxy differs on purpose in how many of them remain after a failed bind.
const MAX_SORTED: usize = 3;
/// The request size limit for anonymous clients. Samba accepts 256,000 bytes from them, and slapd 262,143.
const ANONYMOUS_REQUEST_BYTES: usize = 240_000;

/// An operation and its controls.
pub type Message = (Vec<u8>, Vec<Vec<u8>>);

/// The searches of one client.
#[derive(Debug)]
pub struct Searches {
    kind: Kind,
    /// The prefix of each mark. A mark is a unique text in the filter of one search, by which the search is found in
    /// the directory's log.
    stem: String,
    marks: u32,
    /// The unique filter texts of the searches for which the directory may still hold state.
    left: Vec<String>,
    connection: OnConnection,
}

#[derive(Debug, Default)]
struct OnConnection {
    paged: [Option<Paged>; PAGED_SEARCHES],
    /// The unique filter text and the context ID of the last virtual list view search.
    view: Option<(String, Vec<u8>)>,
    sorted: usize,
    has_paged: bool,
}

#[derive(Debug)]
struct Paged {
    mark: String,
    size: u8,
    sorted: bool,
    cookie: Vec<u8>,
}

impl Searches {
    pub fn new(kind: Kind, stem: String) -> Self {
        Self { kind, stem, marks: 0, left: Vec::new(), connection: OnConnection::default() }
    }

    pub fn into_left(self) -> Vec<String> {
        self.left
    }

    pub fn begin_connection(&mut self) {
        self.connection = OnConnection::default();
    }

    /// Gives up all unfinished searches.
    pub fn forget_cookies(&mut self) {
        self.connection.paged = Default::default();
        self.connection.view = None;
    }

    pub fn is_paging(&self) -> bool {
        self.connection.paged.iter().any(Option::is_some)
    }

    pub fn has_paged(&self) -> bool {
        self.connection.has_paged
    }

    /// Returns the next request of `work`, if there is one.
    pub fn request(&mut self, work: Work, logged_in: bool) -> Option<Message> {
        let opens_sorted = matches!(work, Work::View(_) | Work::FirstPage { sorted: true, .. });
        if opens_sorted && self.connection.sorted == MAX_SORTED {
            return None;
        }
        self.connection.sorted += usize::from(opens_sorted);
        Some(match work {
            Work::List => (self.list("none"), Vec::new()),
            Work::Sorted { reverse, critical } => {
                let mark = self.new_mark();
                (self.list(&mark), vec![self.sort(reverse, critical)])
            }
            Work::View(position) => {
                self.connection.view = Some((self.new_mark(), Vec::new()));
                self.view(position)?
            }
            Work::Scroll(position) => self.view(position)?,
            Work::FirstPage { search, size, sorted } => {
                self.connection.has_paged = true;
                self.connection.paged[search] = Some(Paged { mark: self.new_mark(), size, sorted, cookie: Vec::new() });
                self.page(search, None)?
            }
            Work::NextPage(search) | Work::RemainingPages(search) => self.page(search, None)?,
            Work::NoMorePages(search) => self.page(search, Some(0))?,
            Work::UnknownControl { critical } => {
                let mark = self.new_mark();
                (self.list(&mark), vec![request::control("1.2.3.4.5.6", critical, Some(b"value"))])
            }
            Work::Photos(_) => {
                let everything = request::present("objectClass");
                (request::search(&self.kind.photos(), Scope::One, &everything, &["jpegPhoto"], 0), Vec::new())
            }
            Work::Large(percent) => {
                let limit = if logged_in { self.kind.request_bytes() - 1024 } else { ANONYMOUS_REQUEST_BYTES };
                // No account may write to this entry, so the directory reads the whole request but does not grow.
                let change = ber::sequence(&[&ber::integer(10, 2), &photo(limit / 100 * percent)]);
                let entry = ber::octets(format!("cn=photo-0,{}", self.kind.photos()));
                (ber::constructed(0x66, &[&entry, &ber::sequence(&[&change])]), Vec::new())
            }
        })
    }

    /// Takes the cookie out of the last answer to a request of `work`.
    pub fn learn(&mut self, work: Work, done: &Frame) {
        let cookie = |oid| done.control(oid).map(|value| split_cookie(&value).1.to_vec()).unwrap_or_default();
        match work {
            Work::View(_) | Work::Scroll(_) => {
                let view = self.connection.view.take().filter(|_| done.code() == 0);
                self.connection.view = view.map(|(mark, _)| (mark, cookie(VIEW_RESPONSE)));
            }
            Work::FirstPage { search, .. }
            | Work::NextPage(search)
            | Work::RemainingPages(search)
            | Work::NoMorePages(search) => {
                let Some(paged) = self.connection.paged[search].take().filter(|_| done.code() == 0) else { return };
                let cookie = cookie(PAGED_RESULTS);
                if !cookie.is_empty() && work != Work::NoMorePages(search) {
                    self.connection.paged[search] = Some(Paged { cookie, ..paged });
                } else if !paged.sorted {
                    self.left.retain(|mark| *mark != paged.mark);
                }
            }
            Work::List | Work::Sorted { .. } | Work::UnknownControl { .. } | Work::Photos(_) | Work::Large(_) => {}
        }
    }

    fn new_mark(&mut self) -> String {
        self.marks += 1;
        let mark = format!("{}-{}-mark", self.stem, self.marks);
        self.left.push(mark.clone());
        mark
    }

    fn list(&self, mark: &str) -> Vec<u8> {
        let filter = ber::constructed(0xA1, &[&request::equals("sn", "listed"), &request::equals("cn", mark)]);
        request::search(&self.kind.list(), Scope::One, &filter, &["cn"], 0)
    }

    fn sort(&self, reverse: bool, critical: bool) -> Vec<u8> {
        let mut key = ber::octets("cn");
        if self.kind == Kind::OpenLdap {
            key.extend(ber::element(0x80, b"caseIgnoreOrderingMatch"));
        }
        if reverse {
            key.extend(ber::element(0x81, &[0xFF]));
        }
        request::control(SORT, critical, Some(&ber::sequence(&[&ber::sequence(&[&key])])))
    }

    fn view(&self, position: u8) -> Option<Message> {
        let (mark, context) = self.connection.view.as_ref()?;
        let number = |number: u8| ber::integer(2, number.into());
        let target = ber::constructed(0xA0, &[&number(position), &number(LISTED)]);
        let context = if context.is_empty() { Vec::new() } else { ber::octets(context) };
        let view = ber::sequence(&[&number(1), &number(2), &target, &context]);
        Some((self.list(mark), vec![self.sort(false, true), request::control(VIEW, true, Some(&view))]))
    }

    fn page(&self, search: usize, size: Option<u8>) -> Option<Message> {
        let paged = self.connection.paged[search].as_ref()?;
        let page = request::page(size.unwrap_or(paged.size).into(), &paged.cookie);
        let mut controls = vec![request::control(PAGED_RESULTS, false, Some(&page))];
        controls.extend(paged.sorted.then(|| self.sort(false, true)));
        Some((self.list(&paged.mark), controls))
    }
}

/// Splits the value of a paged results or virtual list view response control into its numbers and its cookie.
pub fn split_cookie(value: &[u8]) -> (Vec<&[u8]>, &[u8]) {
    let fields = element::take(&mut &*value).map_or(value, |sequence| sequence.body);
    let (cookie, numbers): (Vec<_>, Vec<_>) =
        element::each(fields).partition(|field| field.tag == element::OCTET_STRING);
    (numbers.iter().map(|number| number.body).collect(), cookie.first().map_or(&[], |cookie| cookie.body))
}

/// The attribute `jpegPhoto` with one value of this size.
pub fn photo(bytes: usize) -> Vec<u8> {
    let pattern: Vec<u8> = (0..251).collect();
    let value = pattern.repeat(bytes.div_ceil(pattern.len()));
    ber::sequence(&[&ber::octets("jpegPhoto"), &ber::element(0x31, &ber::octets(&value[..bytes]))])
}
