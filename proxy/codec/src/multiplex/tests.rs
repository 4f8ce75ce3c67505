use proptest::prelude::*;

use super::*;
use crate::control;

const ABANDON: u32 = 1;

fn peek(message: &[u8]) -> Peek {
    frame::peek(message, message.len()).unwrap().unwrap()
}

fn messages(mut octets: &[u8]) -> Vec<&[u8]> {
    let mut messages = Vec::new();
    while !octets.is_empty() {
        let (message, rest) = octets.split_at(peek(octets).total);
        messages.push(message);
        octets = rest;
    }
    messages
}

/// Builds a response whose text identifies the search that it belongs to.
fn answer(message_id: u32, op: u8, text: &str) -> Vec<u8> {
    let mut operation = Vec::new();
    element::put_header(&mut operation, op, text.len());
    operation.extend_from_slice(text.as_bytes());
    edit::assemble(message_id, &operation, std::iter::empty())
}

fn search(message_id: u32, base: &str) -> Vec<u8> {
    build::base_search(message_id, base, &["cn"], 0)
}

fn sent(shared: &mut Multiplexer<u8>, client: u8, request: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    shared.request(client, request, &peek(request), &mut out);
    out
}

/// Returns the targets of the abandons that are due, and the answer to the ping behind them.
fn abandons(shared: &mut Multiplexer<u8>) -> (Vec<u32>, Vec<u8>) {
    let mut out = Vec::new();
    shared.send_abandons(&mut out);
    let mut sent = messages(&out);
    let pong = sent.pop().map(|ping| answer(peek(ping).message_id, op::SEARCH_RESULT_DONE, ""));
    let targets = sent.iter().map(|abandon| message_id(&abandon[peek(abandon).op_offset + 2..]).unwrap());
    (targets.collect(), pong.unwrap_or_default())
}

proptest! {
    /// Clients use the same few message IDs, the directory answers in any order, and the network cuts anywhere.
    #[test]
    fn every_client_gets_the_answers_to_its_requests(
        requests in prop::collection::vec((0_u8..4, 1_u32..5, 0_usize..3), 1..40),
        order in any::<prop::sample::Index>(),
        cut in 1_usize..50,
    ) {
        let mut shared = Multiplexer::default();
        let mut expected = vec![Vec::new(); 4];
        let mut answers = Vec::new();
        for (number, &(client, message_id, entries)) in requests.iter().enumerate() {
            let text = format!("{number}");
            let upstream = sent(&mut shared, client, &search(message_id, &text));
            let ops = std::iter::repeat_n(op::SEARCH_RESULT_ENTRY, entries).chain([op::SEARCH_RESULT_DONE]);
            let both = |id| ops.clone().flat_map(|op| answer(id, op, &text)).collect::<Vec<u8>>();
            answers.push((client, both(peek(&upstream).message_id), both(message_id)));
        }
        prop_assert_eq!(shared.outstanding(), requests.len());
        let first = order.index(answers.len());
        answers.rotate_left(first);
        for (client, _, translated) in &answers {
            expected[usize::from(*client)].extend_from_slice(translated);
        }
        let mut received = vec![Vec::new(); 4];
        let mut unread = Vec::new();
        for part in answers.iter().flat_map(|(_, octets, _)| octets.clone()).collect::<Vec<u8>>().chunks(cut) {
            unread.extend_from_slice(part);
            let taken = shared.answers(&unread, |receiver, piece| match receiver {
                Receiver::One(client) => piece.append_to(&mut received[usize::from(*client)]),
                Receiver::All => panic!("no notification was sent"),
            });
            unread.drain(..taken.unwrap());
        }
        prop_assert_eq!(received, expected);
        prop_assert_eq!((shared.outstanding(), unread.len()), (0, 0));
    }
}

#[test]
fn abandon_and_cancel_target_only_the_clients_own_operation() {
    let mut shared = Multiplexer::default();
    let [mine, other] = [7, 8].map(|client| peek(&sent(&mut shared, client, &search(5, "dc=a"))).message_id);
    let cancel = sent(&mut shared, 7, &build::cancel(6, 5));
    assert_eq!(canceled_by(&cancel, &peek(&cancel)), Some(mine));
    let unknown = sent(&mut shared, 7, &build::cancel(6, other + 10));
    assert_eq!(canceled_by(&unknown, &peek(&unknown)), Some(UNUSED_ID));

    let abandon = build::abandon(ABANDON, 5);
    assert!(shared.abandon(&8, &abandon, &peek(&abandon)));
    assert!(!shared.abandon(&8, &abandon, &peek(&abandon)), "it is abandoned already");
    assert_eq!(abandons(&mut shared).0, [other]);
    let late = answer(other, op::SEARCH_RESULT_DONE, "late");
    assert_eq!(shared.answers(&late, |to, _| panic!("an answer for {to:?}")), Ok(late.len()));
}

#[test]
fn a_client_may_leave_in_the_middle_of_an_answer() {
    let mut shared = Multiplexer::default();
    let [first, second] = [5, 6].map(|id| peek(&sent(&mut shared, 7, &search(id, "dc=a"))).message_id);
    let staying = peek(&sent(&mut shared, 8, &search(5, "dc=a"))).message_id;
    let text = "x".repeat(WHOLE_ANSWER_BYTES);
    let long = answer(first, op::SEARCH_RESULT_ENTRY, &text);
    let mut received = Vec::new();
    shared.answers(&long[..10], |_, piece| piece.append_to(&mut received)).unwrap();
    assert_eq!(received, answer(5, op::SEARCH_RESULT_ENTRY, &text)[..10]);
    shared.leave(&7);
    assert_eq!(abandons(&mut shared).0, [first, second]);
    let rest = [&long[10..], &answer(staying, op::SEARCH_RESULT_DONE, "")].concat();
    let mut receivers = Vec::new();
    shared.answers(&rest, |to, _| receivers.push(to == Receiver::One(&8))).unwrap();
    assert_eq!(receivers, [true]);
}

#[test]
fn every_client_receives_an_unsolicited_notification_and_controls_are_preserved() {
    let mut shared = Multiplexer::default();
    let request = edit::with_control(&search(5, ""), &peek(&search(5, "")), b"1.2", &control::encoded(b"1.2", None));
    let upstream = sent(&mut shared, 7, &request.unwrap());
    assert!(edit::has_control(&upstream, &peek(&upstream), b"1.2"));
    let notice = build::extended_response(0, 0, "news", Some(b"1.2"));
    let mut received = Vec::new();
    let taken = shared.answers(&notice, |to, piece| {
        assert_eq!(to, Receiver::All);
        piece.append_to(&mut received);
    });
    assert_eq!((taken, received), (Ok(notice.len()), notice));
    let last = build::notice_of_disconnection(52, "shutdown");
    assert_eq!(shared.answers(&last, |_, _| panic!("clients go on elsewhere")), Err(AnswerError::Disconnected));
}

#[test]
fn abandon_requests_are_sent_in_batches_and_the_next_batch_waits_until_the_server_answers_a_search() {
    let mut shared = Multiplexer::default();
    (1..=20).for_each(|id| drop(sent(&mut shared, 7, &search(id, "dc=a"))));
    shared.leave(&7);
    for (batch, left) in [(8, 12), (8, 4), (4, 0)] {
        let (targets, pong) = abandons(&mut shared);
        assert_eq!((targets.len(), shared.outstanding()), (batch, batch + left + 1));
        assert!(abandons(&mut shared).0.is_empty());
        shared.answers(&pong, |to, _| panic!("an answer for {to:?}")).unwrap();
        assert_eq!(shared.outstanding(), left);
    }
    assert!(!shared.is_clean());
}

#[test]
fn a_partly_delivered_message_is_completed_after_its_request_is_abandoned() {
    let mut shared = Multiplexer::default();
    let id = peek(&sent(&mut shared, 7, &search(5, "dc=a"))).message_id;
    let long = answer(id, op::SEARCH_RESULT_ENTRY, &"x".repeat(WHOLE_ANSWER_BYTES));
    let mut ends = Vec::new();
    shared.answers(&long[..10], |_, piece| ends.push(piece.is_last)).unwrap();
    let abandon = build::abandon(ABANDON, 5);
    assert!(!shared.abandon(&7, &abandon, &peek(&abandon)));
    shared.answers(&[&long[10..], &long].concat(), |_, piece| ends.push(piece.is_last)).unwrap();
    assert_eq!(ends, [false, true]);
}

#[test]
fn message_ids_wrap_around_and_skip_those_in_use() {
    let mut shared = Multiplexer::default();
    let next = |shared: &mut Multiplexer<u8>| peek(&sent(shared, 7, &search(5, "dc=a"))).message_id;
    assert_eq!([next(&mut shared), next(&mut shared)], [1, 2]);
    shared.last_id = LAST_ID - 1;
    assert_eq!([next(&mut shared), next(&mut shared)], [LAST_ID, 3]);
}
