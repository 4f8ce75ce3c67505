//! Every message decodes to what was encoded, and long lists of cache updates (facts) are split into frames that fit.

use std::sync::Arc;

use bindproxy_core::account::{AccountId, PasswordVersion};
use bindproxy_core::cluster::message::{
    AskId, Hello, HelloRefusal, KeyId, KeyIds, Leaf, LeaseAnswer, MemberPhase, Message, NodeId, Sums, SyncId,
};
use bindproxy_core::cluster::wire::{
    self, EncodeError, LENGTH_FIELD_BYTES, MAX_FRAME_BYTES, MAX_PUSH_BYTES, MAX_QUERY_BYTES,
};
use bindproxy_core::store::record::{
    AccountEvent, AccountFact, EventKind, FailedAttempt, PresentedPassword, RecordKey, ServerTag, SourceTag, Validity,
};
use bindproxy_core::store::{
    Conclusion, Digest, EventTime, Fact, FailureFact, NameFacts, NameKey, PasswordTag, Stamp, Success, Verdict, verdict,
};
use bindproxy_core::time::Tick;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::samples;

/// The latest time that fits into the 44 bits of a timestamp.
const LATEST: u64 = (1 << 44) - 1;

fn tick() -> impl Strategy<Value = Tick> {
    prop_oneof![0..=LATEST, Just(0), Just(LATEST)].prop_map(Tick)
}

fn past() -> impl Strategy<Value = EventTime> {
    prop_oneof![Just(EventTime::NEVER), tick().prop_map(EventTime::at)]
}

fn name_key() -> impl Strategy<Value = NameKey> {
    any::<[u8; 16]>().prop_map(NameKey)
}

fn digest() -> impl Strategy<Value = Digest> {
    any::<[u8; 16]>().prop_map(Digest)
}

/// Generates bind responses from a set that is small enough for several cached failures to share one, sometimes as the
/// same allocation.
fn any_verdict() -> impl Strategy<Value = Arc<Verdict>> {
    let shared: Vec<_> = (0..6).map(|number| samples::verdict(49, &"x".repeat(number))).collect();
    prop_oneof![
        4 => prop::sample::select(shared),
        2 => (1_u32..14, "[a-z]{0,2}").prop_map(|(code, text)| samples::verdict(code, &text)),
        1 => Just(samples::verdict_with_controls()),
        1 => (3_900_usize..4_080).prop_map(|length| samples::verdict(49, &"y".repeat(length))),
    ]
}

fn failure() -> impl Strategy<Value = Fact> {
    (name_key(), digest(), any::<u64>(), tick(), any::<u8>(), any::<u64>(), any_verdict()).prop_map(
        |(name, digest, stamp, expires, level, state, verdict)| {
            let stamp = Stamp::from_bits(stamp);
            let state = PasswordVersion::from_bits(state);
            Fact::Failure(FailureFact { name, digest, stamp, expires, level, password_version: state, verdict })
        },
    )
}

fn name_facts() -> impl Strategy<Value = Fact> {
    let password = || digest().prop_map(|digest| digest.password());
    let success = || (password(), past()).prop_map(|(digest, at)| Success { digest, at });
    (name_key(), [success(), success()], past(), past(), past(), password()).prop_map(
        |(name, successes, purged, last_good_ended, others_purged, others_except)| {
            Fact::Name(NameFacts { name, successes, purged, last_good_ended, others_purged, others_except })
        },
    )
}

fn event() -> impl Strategy<Value = Fact> {
    let version = || prop_oneof![Just(0), any::<u64>()].prop_map(PasswordVersion::from_bits);
    let presented = || {
        (any::<u64>(), any::<u32>(), version(), any::<bool>()).prop_map(|(password, source, version, is_stale)| {
            PresentedPassword { password: PasswordTag(password), source: SourceTag(source), version, is_stale }
        })
    };
    let validity =
        prop::sample::select(vec![Validity::ThisNameOnly, Validity::ForTtl, Validity::Settling, Validity::UntilChange]);
    let wrong = (presented(), validity, tick(), any::<u8>(), any::<u32>(), option::of((1_u32..).prop_map(ServerTag)));
    let kind = prop_oneof![
        name_key().prop_map(EventKind::LoggedInAs),
        name_key().prop_map(EventKind::Named),
        (any::<u64>(), version())
            .prop_map(|(password, version)| EventKind::Succeeded { password: PasswordTag(password), version }),
        wrong.prop_map(|(presented, validity, until, level, spent, shown_by)| {
            EventKind::Failed(FailedAttempt { presented, validity, until, level, spent, shown_by })
        }),
        (presented(), any::<u8>()).prop_map(|(presented, tries)| EventKind::Throttled { presented, tries }),
        any::<u32>().prop_map(|spent| EventKind::HoldBegan { spent }),
        version().prop_map(|version| version.map_or(EventKind::FailuresForgotten, EventKind::ChangedUnseen)),
        version().prop_map(|version| version.map_or(EventKind::FailuresForgotten, EventKind::Changed)),
    ];
    let record_key = prop_oneof![
        name_key().prop_map(RecordKey::Name),
        name_key().prop_map(|key| RecordKey::Account(AccountId(key.0)))
    ];
    (record_key, tick(), kind)
        .prop_map(|(record_key, at, kind)| Fact::Account(AccountFact { record_key, event: AccountEvent { at, kind } }))
}

fn facts() -> impl Strategy<Value = Vec<Fact>> {
    vec(prop_oneof![4 => failure(), 2 => name_facts(), 3 => event(), 1 => past().prop_map(Fact::FlushedAll)], 0..40)
}

fn keys() -> impl Strategy<Value = KeyIds> {
    (any::<u64>(), option::of(any::<u64>()))
        .prop_map(|(current, previous)| KeyIds { current: KeyId(current), previous: previous.map(KeyId) })
}

fn phase() -> impl Strategy<Value = MemberPhase> {
    prop::sample::select(vec![MemberPhase::Joining, MemberPhase::Joined, MemberPhase::Leaving])
}

fn hello() -> impl Strategy<Value = Message> {
    // A text of at most 255 bytes.
    let text = || "\\PC{0,63}";
    let protocol = (any::<u16>(), any::<u16>(), any::<u64>(), any::<u16>());
    let member = (text(), any::<u64>(), text(), keys());
    (protocol, member, tick(), phase(), any::<u32>()).prop_map(
        |((oldest, newest, features, port), (cluster, node, name, keys), now, phase, entries)| {
            let node = NodeId(node);
            Message::Hello(Hello { oldest, newest, features, cluster, node, name, keys, now, phase, entries, port })
        },
    )
}

fn sums() -> impl Strategy<Value = Sums> {
    vec(any::<(u8, u64)>(), 0..=256).prop_map(Sums)
}

fn leaves() -> impl Strategy<Value = Vec<Leaf>> {
    let leaf = (any::<u16>(), vec(any::<u64>(), 0..40)).prop_map(|(index, fingerprints)| Leaf { index, fingerprints });
    vec(leaf, 0..40)
}

fn sync() -> impl Strategy<Value = SyncId> {
    any::<u32>().prop_map(SyncId)
}

fn ask() -> impl Strategy<Value = AskId> {
    any::<u64>().prop_map(AskId)
}

fn refusal() -> impl Strategy<Value = HelloRefusal> {
    let known = vec![HelloRefusal::OtherCluster, HelloRefusal::Protocol, HelloRefusal::Myself, HelloRefusal::TooMany];
    prop_oneof![prop::sample::select(known), (5..=u16::MAX).prop_map(HelloRefusal::Other)]
}

fn answer() -> impl Strategy<Value = LeaseAnswer> {
    prop_oneof![
        Just(LeaseAnswer::Granted),
        Just(LeaseAnswer::Free),
        Just(LeaseAnswer::Waiting),
        any_verdict().prop_map(LeaseAnswer::Verdict),
        Just(LeaseAnswer::Unable),
    ]
}

fn conclusion() -> impl Strategy<Value = Conclusion> {
    prop_oneof![any_verdict().prop_map(Conclusion::Verdict), Just(Conclusion::Success), Just(Conclusion::Fault)]
}

fn body() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![9 => vec(any::<u8>(), 0..100), 1 => Just(vec![b'x'; MAX_QUERY_BYTES])]
}

fn message() -> impl Strategy<Value = Message> {
    prop_oneof![
        hello(),
        refusal().prop_map(Message::Refused),
        (tick(), facts()).prop_map(|(sent, facts)| Message::Facts { sent, facts }),
        any::<u64>().prop_map(|cursor| Message::SnapshotRequest { cursor }),
        (tick(), facts(), option::of(any::<u64>())).prop_map(|(sent, facts, next)| Message::SnapshotPart {
            sent,
            facts,
            next
        }),
        (sync(), tick(), any::<u64>()).prop_map(|(sync, cut, root)| Message::Compare { sync, cut, root }),
        sync().prop_map(|sync| Message::Same { sync }),
        (sync(), sums()).prop_map(|(sync, sums)| Message::Branches { sync, sums }),
        (sync(), tick(), vec(any::<u8>(), 0..=256)).prop_map(|(sync, cut, branches)| Message::Descend {
            sync,
            cut,
            branches
        }),
        (sync(), any::<u8>(), sums(), any::<bool>()).prop_map(|(sync, branch, sums, last)| Message::LeafSums {
            sync,
            branch,
            sums,
            last
        }),
        (sync(), tick(), leaves()).prop_map(|(sync, cut, leaves)| Message::Leaves { sync, cut, leaves }),
        (sync(), leaves()).prop_map(|(sync, leaves)| Message::Want { sync, leaves }),
        (ask(), any::<u64>(), name_key(), digest()).prop_map(|(ask, key, name, digest)| Message::Ask {
            ask,
            key: KeyId(key),
            name,
            digest
        }),
        (ask(), answer()).prop_map(|(ask, answer)| Message::Answer { ask, answer }),
        (ask(), conclusion()).prop_map(|(ask, conclusion)| Message::Concluded { ask, conclusion }),
        ask().prop_map(|ask| Message::Withdraw { ask }),
        any::<u64>().prop_map(|number| Message::Barrier { number }),
        any::<u64>().prop_map(|number| Message::Passed { number }),
        (any::<u64>(), body()).prop_map(|(number, body)| Message::Query { number, body }),
        (any::<u64>(), body()).prop_map(|(number, body)| Message::Reply { number, body }),
        (tick(), any::<u64>()).prop_map(|(now, number)| Message::Ping { now, number }),
        (tick(), any::<u64>(), any::<u32>()).prop_map(|(now, number, entries)| Message::Pong { now, number, entries }),
        (phase(), keys()).prop_map(|(phase, keys)| Message::Update { phase, keys }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 512, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_message_is_read_as_it_was_written(message in message(), before in vec(any::<u8>(), 0..4)) {
        let mut out = before.clone();
        wire::encode(&message, &mut out).unwrap();
        prop_assert_eq!(&out[..before.len()], &before[..]);
        let frame = &out[before.len()..];
        prop_assert_eq!(wire::frame_length(frame), Ok(Some(frame.len())));
        prop_assert_eq!(wire::decode(&frame[LENGTH_FIELD_BYTES..]), Ok(message));
    }

    #[test]
    fn arbitrary_bytes_decode_to_an_error_or_a_message(kind in 0_u8..0x20, octets in vec(any::<u8>(), 0..300)) {
        let frame = [&[kind, 0][..], &octets].concat();
        if let Ok(message) = wire::decode(&frame) {
            let mut out = Vec::new();
            wire::encode(&message, &mut out).unwrap();
            prop_assert_eq!(wire::decode(&out[LENGTH_FIELD_BYTES..]), Ok(message));
        }
    }
}

#[test]
fn a_long_list_of_cache_updates_is_split_into_frames_that_fit() {
    let verdict = samples::verdict(49, "wrong");
    let facts: Vec<Fact> = (0..20_000).map(|number| samples::failure((number % 100) as u8, &verdict)).collect();
    for budget in [MAX_PUSH_BYTES, MAX_FRAME_BYTES] {
        let (mut rest, mut read) = (&facts[..], Vec::new());
        while !rest.is_empty() {
            let (part, others) = rest.split_at(wire::facts_that_fit(rest, budget));
            let mut out = Vec::new();
            wire::encode(&Message::Facts { sent: samples::SENT, facts: part.to_vec() }, &mut out).unwrap();
            assert!(out.len() <= budget && (others.is_empty() || out.len() > budget - 100), "{}", out.len());
            let Ok(Message::Facts { facts, .. }) = wire::decode(&out[LENGTH_FIELD_BYTES..]) else { panic!() };
            read.extend(facts);
            rest = others;
        }
        assert!(read == facts, "{budget}");
    }
    let mut out = Vec::new();
    let too_many = Message::Facts { sent: samples::SENT, facts };
    assert_eq!(wire::encode(&too_many, &mut out), Err(EncodeError::TooLong));
    assert!(out.is_empty(), "nothing is left of what did not fit");
}

#[test]
fn a_cache_comparison_message_with_too_many_fingerprints_fails_to_encode() {
    let leaves = vec![Leaf { index: 1, fingerprints: vec![7; 40_000] }];
    let message = Message::Leaves { sync: SyncId(1), cut: Tick(1), leaves };
    assert_eq!(wire::encode(&message, &mut Vec::new()), Err(EncodeError::TooLong));
}

#[test]
fn an_oversized_message_is_an_error_or_is_sent_without_its_bind_response() {
    let long = samples::verdict(49, &"z".repeat(verdict::MAX_OCTETS));
    let encoded = |message: &Message| {
        let mut out = Vec::new();
        wire::encode(message, &mut out).map(|()| wire::decode(&out[LENGTH_FIELD_BYTES..]).unwrap())
    };
    let ask = AskId(1);
    let facts = Message::Facts { sent: samples::SENT, facts: vec![samples::failure(1, &long)] };
    assert_eq!(encoded(&facts), Err(EncodeError::Verdict));
    let concluded = Message::Concluded { ask, conclusion: Conclusion::Verdict(Arc::clone(&long)) };
    assert_eq!(encoded(&concluded), Ok(Message::Concluded { ask, conclusion: Conclusion::Fault }));
    let answer = Message::Answer { ask, answer: LeaseAnswer::Verdict(long) };
    assert_eq!(encoded(&answer), Ok(Message::Answer { ask, answer: LeaseAnswer::Free }));
    let body = vec![0; MAX_QUERY_BYTES + 1];
    assert_eq!(encoded(&Message::Query { number: 1, body }), Err(EncodeError::TooLong));
    let Some((_, Message::Hello(mut hello))) = samples::all().into_iter().next() else {
        panic!("the first is a hello")
    };
    hello.name = "n".repeat(255);
    assert!(encoded(&Message::Hello(hello.clone())).is_ok());
    hello.name.push('n');
    assert_eq!(encoded(&Message::Hello(hello)), Err(EncodeError::LongText));
}

/// These tests are slow, because they fill whole frames.
mod slow {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 512, failure_persistence: None, ..ProptestConfig::default() })]

        /// Each frame holds as many cache updates (facts) as fit and no more, whatever the updates are.
        #[test]
        #[ignore = "make test-slow"]
        fn each_frame_is_filled_with_as_many_cache_updates_as_fit(facts in vec(facts(), 0..6), budget in 5_000_usize..80_000) {
            let facts = facts.concat();
            let fitting = wire::facts_that_fit(&facts, budget);
            let length = |count: usize| {
                let mut out = Vec::new();
                let next = Some(1);
                let part = Message::SnapshotPart { sent: Tick(0), facts: facts[..count].to_vec(), next };
                wire::encode(&part, &mut out).map(|()| out.len())
            };
            prop_assert!(length(fitting).unwrap() <= budget);
            if fitting < facts.len() {
                prop_assert!(length(fitting + 1).unwrap() > budget);
            }
        }
    }
}
