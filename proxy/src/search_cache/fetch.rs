//! The life of a search that matches a rule: the lookup, and after a miss the recording of the directory's answer.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use arc_swap::Guard;
use bindproxy_core::client_origin::ClientOrigin;
use bindproxy_core::search_cache::recording::{NotCacheable, Recording};
use bindproxy_core::search_cache::rule::{Identity, ParsedSearch};
use bindproxy_core::search_cache::rule_set::MAX_REQUEST_BYTES;
use bindproxy_core::search_cache::store::{FlightId, SearchDecision};
use bindproxy_core::search_cache::update::{Answer, CacheQuery, MAX_SHARED_BYTES, SearchUpdate};
use bindproxy_core::time::Tick;
use tokio::sync::oneshot;

use super::cache::{Active, SearchCache};
use crate::codec::frame::Peek;
use crate::codec::search_request::SearchRequest;
use crate::metrics::labels::{Origin, SearchLookup};

/// Search answers that are still being received may use up to `maxBytes` divided by this number, in addition to the
/// cache itself.
const RECORDING_BYTES_DIVISOR: u32 = 16;

/// A search that matches a rule.
pub struct Wanted {
    active: Guard<Option<Arc<Active>>>,
    rule: usize,
    /// `None` if the search's answer must not be cached.
    question: Option<CacheQuery>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coalescing {
    /// The search may wait for an identical one (single-flight).
    Allowed,
    TimedOut,
}

pub enum Lookup {
    Hit(Arc<Answer>),
    /// Ask the directory, and pass its answer to the [`Fetch`].
    Miss(Fetch),
    /// Look up again when an identical search has ended. An error means that the other search was dropped before its
    /// answer.
    Wait(oneshot::Receiver<()>),
    /// Ask the directory, and do not cache its answer.
    Bypass,
}

impl Wanted {
    /// Returns `None` if no rule matches the search.
    pub fn by(
        cache: &SearchCache,
        identity: Identity<'_>,
        origin: Option<ClientOrigin>,
        request: &[u8],
        peek: &Peek,
    ) -> Option<Self> {
        let active = cache.active.load();
        let rule_set = &active.as_ref().filter(|_| peek.total <= MAX_REQUEST_BYTES)?.rule_set;
        let request = SearchRequest::parse(request, peek).ok()?;
        let asked = ParsedSearch::new(identity, origin, &request);
        let rule = rule_set.rule_for(&asked)?;
        Some(Self { question: rule_set.question(rule, &asked), rule: rule.into(), active })
    }

    /// Looks for the answer. `now` is the time of the cluster.
    pub fn look_up(&self, cache: &Arc<SearchCache>, coalescing: Coalescing, now: Tick) -> Lookup {
        let (Some(active), Some(question)) = (&*self.active, self.question) else { return Lookup::Bypass };
        let flight = match (cache.store.lock().decide(&question, now), coalescing) {
            (SearchDecision::Hit(answer), _) => return Lookup::Hit(answer),
            (SearchDecision::Bypass, _) => return Lookup::Bypass,
            (SearchDecision::Follow(waiters), Coalescing::Allowed) => {
                let (waiter, ended) = oneshot::channel();
                waiters.push(waiter);
                return Lookup::Wait(ended);
            }
            (SearchDecision::Follow(_), Coalescing::TimedOut) => None,
            (SearchDecision::Lead(flight), _) => Some(flight),
        };
        let (cache, active, recording) = (cache.clone(), active.clone(), Some(Recording::default()));
        Lookup::Miss(Fetch { cache, active, question, began: now, flight, recording, bytes: 0 })
    }

    /// Counts the search. Call it once, however often the search was looked up.
    pub fn count(&self, result: SearchLookup) {
        if let Some(active) = &*self.active {
            active.metrics[self.rule].looked_up(result);
        }
    }
}

/// A search on its way to the directory. If it is dropped, one of the searches that wait for it takes its place.
pub struct Fetch {
    cache: Arc<SearchCache>,
    active: Arc<Active>,
    question: CacheQuery,
    began: Tick,
    flight: Option<FlightId>,
    /// The answer received so far. `None` once it is clear that the answer will not be cached.
    recording: Option<Recording>,
    /// This recording's share of the cache's `recorded_bytes`.
    bytes: usize,
}

impl Fetch {
    /// Records a response message other than the final one, or the start of such a message.
    pub fn add(&mut self, start: &[u8], peek: &Peek) {
        let has_room = self.recording.is_some() && self.reserve(peek.total);
        self.record(|recording| if has_room { recording.add(start, peek) } else { Err(NotCacheable) });
    }

    /// Takes the next piece of a message, if the start of that message was added here.
    pub fn add_rest(&mut self, piece: &[u8]) {
        self.record(|recording| if recording.is_mid_message() { recording.add_rest(piece) } else { Ok(()) });
    }

    /// Records the final message, and caches the answer if that is allowed. `now` is the cluster time.
    pub fn finish(mut self, last: &[u8], peek: &Peek, now: Tick) {
        let (config, rule) = (&self.active.rule_set.config, usize::from(self.question.rule));
        let recording = self.recording.take().filter(|_| self.bytes + peek.total <= config.max_answer_bytes as usize);
        let Some((octets, life)) = recording.and_then(|recording| recording.finish(last, peek, &config.rules[rule]))
        else {
            return self.wake();
        };
        let (question, began) = (self.question, self.began);
        let answer = Arc::new(Answer { question, began, expires: began.after(life), octets });
        let (is_kept, waiters) = {
            let mut store = self.cache.store.lock();
            (store.insert(&answer, now), self.flight.take().map(|flight| store.finish(question.key, flight)))
        };
        wake_all(waiters.unwrap_or_default());
        if is_kept {
            self.active.metrics[rule].inserted(Origin::Local);
            if config.share && answer.octets.len() <= MAX_SHARED_BYTES {
                self.cache.surroundings.tell(SearchUpdate::Answered(answer));
            }
        }
    }

    fn reserve(&mut self, bytes: usize) -> bool {
        let config = &self.active.rule_set.config;
        if self.bytes.saturating_add(bytes) > config.max_answer_bytes as usize {
            return false;
        }
        self.bytes += bytes;
        let most = (config.max_bytes / RECORDING_BYTES_DIVISOR).max(config.max_answer_bytes) as usize;
        self.cache.recorded_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes <= most
    }

    fn record(&mut self, step: impl FnOnce(&mut Recording) -> Result<(), NotCacheable>) {
        if self.recording.take_if(|recording| step(recording).is_err()).is_some() {
            self.wake();
        }
    }

    fn wake(&mut self) {
        wake_all(self.end());
    }

    fn end(&mut self) -> Vec<oneshot::Sender<()>> {
        if self.bytes > 0 {
            self.cache.recorded_bytes.fetch_sub(std::mem::take(&mut self.bytes), Ordering::Relaxed);
        }
        self.flight.take().map(|flight| self.cache.store.lock().finish(self.question.key, flight)).unwrap_or_default()
    }
}

fn wake_all(waiters: Vec<oneshot::Sender<()>>) {
    for waiter in waiters {
        // The search may have stopped waiting.
        let _ = waiter.send(());
    }
}

impl Drop for Fetch {
    fn drop(&mut self) {
        self.end();
    }
}
