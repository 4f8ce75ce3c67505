use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bindproxy_core::search_cache::rule::Identity;
use bindproxy_core::search_cache::rule_set::RuleSet;
use bindproxy_core::search_cache::update::{Answer, Change, SearchUpdate};
use bindproxy_core::store::{HashKey, Keys};
use bindproxy_core::time::Tick;
use bindproxy_testkit::ber;
use bindproxy_testkit::request::{self, Scope};
use parking_lot::Mutex;
use tokio::sync::oneshot::error::TryRecvError;

use super::{Coalescing, Lookup, SearchCache, Surroundings, Wanted, Write};
use crate::codec::frame::{self, Peek};
use crate::metrics::Metrics;

const GROUPS: &str = "ou=groups,dc=org";

#[derive(Default)]
struct Outside {
    now: AtomicU64,
    told: Mutex<Vec<SearchUpdate>>,
}

impl Surroundings for Arc<Outside> {
    fn now(&self) -> Tick {
        Tick(1_000 + self.now.load(Ordering::Relaxed))
    }

    fn clocks_apart(&self) -> Duration {
        Duration::from_millis(10)
    }

    fn tell(&self, update: SearchUpdate) {
        self.told.lock().push(update);
    }
}

struct Member {
    cache: Arc<SearchCache>,
    outside: Arc<Outside>,
}

impl Member {
    fn new() -> Self {
        let outside = Arc::<Outside>::default();
        let cache = SearchCache::new(Box::new(outside.clone()), Metrics::new(&[], &[]).search_cache());
        let member = Self { cache, outside };
        member.use_key(1);
        member
    }

    fn use_key(&self, key: u8) {
        let text = format!(
            "{{maxBytes: 65536, maxAnswerBytes: 999, rules: [{{name: a, base: dc=org, dependsOn: ['{GROUPS}']}}]}}"
        );
        let keys = Keys::new(&HashKey::from_bytes([key; 32]), None, true);
        self.cache.configure(RuleSet::new(&serde_saphyr::from_str(&text).unwrap(), &keys));
    }

    fn pass(&self, milliseconds: u64) {
        self.outside.now.fetch_add(milliseconds, Ordering::Relaxed);
    }

    fn look_up(&self, search: &[u8]) -> Lookup {
        let wanted = Wanted::by(&self.cache, Identity::Bound(b"cn=Mail,dc=org"), None, search, &peek(search)).unwrap();
        wanted.look_up(&self.cache, Coalescing::Allowed, self.outside.now())
    }

    fn has(&self, search: &[u8]) -> bool {
        matches!(self.look_up(search), Lookup::Hit(_))
    }

    /// Feeds a search's answer to the cache. Each entry arrives in two pieces.
    fn answer(&self, search: &[u8], entries: &[Vec<u8>], last: &[u8]) {
        let Lookup::Miss(mut fetch) = self.look_up(search) else { return };
        for entry in entries {
            fetch.add(&entry[..9], &peek(entry));
            fetch.add_rest(&entry[9..]);
        }
        fetch.finish(last, &peek(last), self.outside.now());
    }

    fn keeps(&self, search: &[u8]) -> bool {
        self.answer(search, &[entry("cn")], &done(0, &[]));
        self.has(search)
    }

    fn write(&self, operation: &[u8]) -> Write {
        let message = request::message(1, operation);
        Write::of(&self.cache, &message, &peek(&message)).unwrap()
    }
}

fn peek(message: &[u8]) -> Peek {
    frame::peek(message, usize::MAX).unwrap().unwrap()
}

fn search(tested: &str, attributes: &[&str], controls: &[Vec<u8>]) -> Vec<u8> {
    request::message_with(
        1,
        &request::search(GROUPS, Scope::One, &request::equals(tested, "a"), attributes, 0),
        controls,
    )
}

fn usual() -> Vec<u8> {
    search("cn", &["cn"], &[])
}

fn entry(attribute: &str) -> Vec<u8> {
    let attribute = ber::sequence(&[&ber::octets(attribute), &ber::element(0x31, &ber::octets("value"))]);
    request::message(1, &ber::constructed(0x64, &[&ber::octets(GROUPS), &ber::sequence(&[&attribute])]))
}

fn done(code: u8, controls: &[Vec<u8>]) -> Vec<u8> {
    request::message_with(1, &[0x65, 7, 10, 1, code, 4, 0, 4, 0], controls)
}

fn dereference() -> Vec<u8> {
    request::control("1.3.6.1.4.1.4203.666.5.16", false, Some(b"other entries"))
}

fn paging(cookie: &[u8]) -> Vec<u8> {
    request::control(request::PAGED_RESULTS, false, Some(&request::page(9, cookie)))
}

#[test]
fn only_complete_answers_without_secrets_are_cached_and_each_for_its_ttl() {
    let reference = request::message(1, &ber::element(0x73, &ber::octets("ldap://elsewhere")));
    for (what, entries, last, seconds) in [
        ("found", vec![entry("cn")], done(0, &[]), 60),
        ("one page", vec![entry("cn")], done(0, &[paging(b"")]), 60),
        ("nothing", vec![], done(0, &[]), 10),
        ("no such object", vec![], done(32, &[]), 10),
        ("more pages", vec![entry("cn")], done(0, &[paging(b"1")]), 0),
        ("size limit", vec![entry("cn")], done(4, &[]), 0),
        ("referral", vec![], done(10, &[]), 0),
        ("reference", vec![entry("cn"), reference], done(0, &[]), 0),
        ("password", vec![entry("cn"), entry("userPassword"), entry("cn")], done(0, &[]), 0),
        ("dereferenced", vec![request::message_with(1, &entry("cn")[5..], &[dereference()])], done(0, &[]), 0),
        ("too long", vec![entry("cn"); 30], done(0, &[]), 0),
    ] {
        let member = Member::new();
        member.answer(&usual(), &entries, &last);
        let kept = (0..99).take_while(|_| member.has(&usual())).inspect(|_| member.pass(1_000)).count();
        assert_eq!((kept, member.cache.recorded_bytes.load(Ordering::Relaxed)), (seconds, 0), "{what}");
    }
}

#[test]
fn later_pages_unknown_controls_and_filters_on_passwords_bypass_the_cache() {
    let member = Member::new();
    assert!(member.keeps(&search("cn", &[], &[paging(b""), request::control(request::MANAGE_DSA_IT, true, None)])));
    assert!(!member.keeps(&search("cn", &[], &[paging(b"1")])));
    assert!(!member.keeps(&search("cn", &[], &[request::control("2.16.840.1.113730.3.4.18", true, None)])));
    assert!(!member.keeps(&search("userPassword", &[], &[])));
}

#[test]
fn a_write_removes_the_cached_answers_that_it_may_have_changed() {
    let (modify, person) = (|dn| request::modify(dn, &[]), "uid=a,ou=people,dc=org");
    for (what, search, write, code, stays) in [
        ("inside", usual(), modify("cn=a, OU=Groups,dc=org"), 0, false),
        ("refused", usual(), modify(GROUPS), 50, true),
        ("failed somehow", usual(), modify(GROUPS), 80, false),
        ("above", usual(), modify("dc=org"), 0, false),
        ("by GUID", usual(), modify("<GUID=12>"), 0, false),
        ("outside", usual(), modify(person), 0, true),
        ("password", usual(), request::password_modify(Some(person), None, "new"), 0, true),
        ("delete", usual(), request::delete(person), 0, false),
        ("rename", usual(), request::modify_dn(person, "uid=b"), 0, false),
        ("memberOf", search("cn", &["cn", "memberof"], &[]), modify(person), 0, false),
        ("memberOf in the filter", search("memberOf", &["cn"], &[]), modify(person), 0, false),
        ("control", search("cn", &["cn"], &[dereference()]), modify(person), 0, false),
        ("all attributes", search("cn", &[], &[]), modify(person), 0, false),
    ] {
        let member = Member::new();
        assert!(member.keeps(&search));
        member.write(&write).finish(Some(code));
        member.pass(10);
        assert_eq!(member.keeps(&search), stays, "{what}: another clock may be ahead");
        member.pass(1);
        assert_eq!((member.has(&search), member.keeps(&search)), (stays, true), "{what}");
    }
}

#[test]
fn caching_stays_suspended_after_a_reload_while_a_write_is_unanswered() {
    let member = Member::new();
    drop(member.write(&request::modify(GROUPS, &[])));
    member.use_key(2);
    member.pass(10_000);
    assert!(!member.keeps(&usual()));
    member.pass(11);
    assert!(member.keeps(&usual()));
    member.use_key(2);
    assert!(member.has(&usual()), "a reload that changes nothing");
}

#[test]
fn flushing_a_dn_removes_the_cached_searches_with_that_bind_dn_or_search_base() {
    for (name, stays) in [("cn=mail, dc=org", false), (GROUPS, false), ("cn=web,dc=org", true)] {
        let member = Member::new();
        assert!(member.keeps(&usual()));
        member.cache.flush_name(name.as_bytes());
        member.pass(11);
        assert_eq!(member.has(&usual()), stays, "{name}");
    }
}

#[test]
fn a_search_waits_only_for_an_identical_search_whose_answer_can_still_be_cached() {
    let member = Member::new();
    let (Lookup::Miss(mut first), Lookup::Wait(mut ended)) = (member.look_up(&usual()), member.look_up(&usual()))
    else {
        panic!()
    };
    assert_eq!(ended.try_recv(), Err(TryRecvError::Empty));
    first.add(&entry("unicodePwd"), &peek(&entry("unicodePwd")));
    assert_eq!(ended.try_recv(), Ok(()));

    let Lookup::Miss(overtaken) = member.look_up(&usual()) else { panic!() };
    member.write(&request::delete(GROUPS)).finish(Some(0));
    member.pass(11);
    let Lookup::Miss(_next) = member.look_up(&usual()) else { panic!() };
    overtaken.finish(&done(0, &[]), &peek(&done(0, &[])), member.outside.now());
    assert!(matches!(member.look_up(&usual()), Lookup::Wait(_)));
}

#[test]
fn a_full_search_cache_evicts_answers_for_new_ones_and_frees_expired_answers() {
    let member = Member::new();
    assert!((0..1_000).all(|number| member.keeps(&search(&format!("a{number}"), &[], &[]))));
    assert!(member.has(&search("a900", &[], &[])) && !member.has(&search("a700", &[], &[])));
    assert!((65_000..=65_536).contains(&member.cache.store.lock().lru().bytes()));
    member.pass(60_000);
    member.cache.sweep(0);
    assert_eq!(member.cache.store.lock().lru().bytes(), 0);
}

#[test]
fn a_search_answer_from_another_member_is_validated_like_a_local_one_before_it_is_cached() {
    let (teller, member) = (Member::new(), Member::new());
    assert!(teller.keeps(&usual()));
    let Some(SearchUpdate::Answered(told)) = teller.outside.told.lock().pop() else { panic!() };
    let takes = |change: fn(&mut Answer)| {
        let mut answer = Answer::clone(&told);
        change(&mut answer);
        member.cache.on_peer_update(&SearchUpdate::Answered(answer.into()));
        member.has(&usual())
    };
    assert!(!takes(|answer| answer.expires.0 += 1));
    assert!(!takes(|answer| answer.began.0 += 1));
    assert!(!takes(|answer| answer.question.rule = 200));
    assert!(!takes(|answer| answer.question.rule_set.0 ^= 1));
    assert!(!takes(|answer| answer.octets = entry("cn").into()));
    assert!(!takes(|answer| answer.octets = [entry("userPassword"), done(0, &[])].concat().into()));
    assert!(takes(|_| {}));
}

#[test]
fn a_write_reported_by_a_member_with_a_wrong_clock_invalidates_answers_without_disabling_the_cache() {
    for until in [Tick(1), Tick(u64::MAX)] {
        let member = Member::new();
        assert!(member.keeps(&usual()));
        member.cache.on_peer_update(&SearchUpdate::Changed(Change::of_everything(until)));
        member.cache.sweep(0);
        member.pass(10_001);
        assert!(!member.has(&usual()) && member.keeps(&usual()));
    }
}
