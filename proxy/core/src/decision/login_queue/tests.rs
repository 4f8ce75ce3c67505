use std::cell::Cell;
use std::rc::Rc;

use super::*;
use crate::account::AccountId;

const NOW: ProcessTick = ProcessTick(1_000_000);

#[derive(Clone, Debug, Default)]
struct Client {
    number: usize,
    has_left: Rc<Cell<bool>>,
}

impl SlotWaiter for Client {
    fn has_given_up(&self) -> bool {
        self.has_left.get()
    }
}

fn good(count: u32) -> Slots {
    Slots { account: RecordKey::Account(AccountId([1; 16])), count, is_for_good_password: true }
}

/// Returns a queue in which all `count` slots are taken, and the given number of further logins wait.
fn full_queue(count: u32, waiting: usize) -> LoginQueue<Client> {
    let mut queue = LoginQueue::default();
    (0..count).for_each(|_| assert!(queue.try_take(good(count)).is_some()));
    (0..waiting).for_each(|number| queue.push(Client { number, ..Client::default() }, good(count)));
    queue
}

/// A login that is answered at [`NOW`].
fn success_after(milliseconds: u64) -> AcceptedLogin {
    AcceptedLogin { sent_at: ProcessTick(NOW.0 - milliseconds), answered_at: NOW, was_in_burst: false }
}

fn burst(queue: &mut LoginQueue<Client>, now: ProcessTick) -> usize {
    queue.take_burst(now).map_or(0, |burst| burst.len())
}

#[test]
fn binds_get_login_slots_in_arrival_order_and_each_under_its_own_concurrency_limit() {
    let mut queue = LoginQueue::default();
    assert_eq!(
        [3, 3, 2].map(|count| queue.try_take(good(count))),
        [Some(SlotResult::Alone), Some(SlotResult::AmongOthers), None]
    );
    for (number, count) in [1, 3, 3, 3].into_iter().enumerate() {
        queue.push(Client { number, ..Client::default() }, good(count));
    }
    assert_eq!(queue.try_take(good(3)), None, "a slot is free, but others came first");
    let mut after_one_has_ended = || {
        queue.give_back();
        std::iter::from_fn(|| queue.next_in_order()).map(|client| client.number).collect::<Vec<_>>()
    };
    assert_eq!([(); 3].map(|()| after_one_has_ended()), [vec![], vec![0, 1, 2], vec![3]]);
}

#[test]
fn a_bind_that_has_stopped_waiting_gets_no_login_slot() {
    let (mut queue, gone) = (full_queue(1, 0), Client::default());
    queue.push(gone.clone(), good(1));
    gone.has_left.set(true);
    assert_eq!(queue.try_take(good(2)), Some(SlotResult::AmongOthers));

    let mut queue = full_queue(1, 2);
    queue.push(gone, good(1));
    queue.note_success(success_after(100));
    assert_eq!(burst(&mut queue, NOW), 2);
}

#[test]
fn a_successful_login_releases_all_queued_binds_at_once_if_the_last_would_wait_more_than_150_ms() {
    for (count, waiting, usual, sent) in
        [(3, 17, 100, 17), (3, 3, 100, 0), (3, 4, 100, 4), (1, 3, 50, 0), (1, 3, 51, 3), (3, 47, 3, 0), (3, 1, 400, 1)]
    {
        let mut queue = full_queue(count, waiting);
        assert_eq!(burst(&mut queue, NOW), 0, "nothing has succeeded");
        queue.note_success(success_after(usual));
        assert_eq!(burst(&mut queue, NOW), sent, "{waiting} wait for {count} slots, and each takes {usual} ms");
    }
}

#[test]
fn logins_released_beyond_the_concurrency_limit_occupy_login_slots_until_they_end() {
    let mut queue = full_queue(3, 17);
    queue.note_success(success_after(100));
    assert!(queue.has_waiting());
    assert_eq!((burst(&mut queue, NOW), queue.has_waiting()), (17, false));
    (0..17).for_each(|_| queue.give_back());
    assert_eq!(queue.try_take(good(3)), None);
    queue.give_back();
    assert_eq!(queue.try_take(good(3)), Some(SlotResult::AmongOthers));
}

#[test]
fn queued_logins_may_exceed_the_concurrency_limit_only_within_50_ms_of_a_successful_login() {
    let mut queue = full_queue(3, 17);
    queue.note_success(success_after(100));
    assert_eq!([51, 50].map(|later| burst(&mut queue, ProcessTick(NOW.0 + later))), [0, 17]);
}

#[test]
fn neither_a_directory_pause_nor_logins_released_together_change_the_usual_login_time() {
    let mut queue = full_queue(3, 47);
    (0..15).for_each(|_| queue.note_success(success_after(3)));
    (0..3).for_each(|_| queue.note_success(success_after(2_000)));
    (0..50).for_each(|_| queue.note_success(AcceptedLogin { was_in_burst: true, ..success_after(100) }));
    assert_eq!(burst(&mut queue, NOW), 0);
}

#[test]
fn after_a_rejection_queued_logins_are_released_at_once_only_if_a_login_sent_later_succeeds() {
    let mut queue = full_queue(3, 17);
    queue.note_success(success_after(100));
    queue.note_refusal(ProcessTick(NOW.0 - 100));
    assert_eq!(burst(&mut queue, NOW), 0);
    let after = [101, 100, 99].map(|taken| {
        queue.note_success(success_after(taken));
        burst(&mut queue, NOW)
    });
    assert_eq!(after, [0, 0, 17]);
}

#[test]
fn waiting_logins_are_not_released_together_while_one_has_a_password_that_is_not_known_good() {
    let mut queue = full_queue(3, 10);
    queue.push(Client::default(), Slots { is_for_good_password: false, ..good(1) });
    queue.push(Client::default(), good(3));
    queue.note_success(success_after(100));
    assert_eq!(burst(&mut queue, NOW), 0);
}

#[test]
fn a_login_queue_is_kept_while_a_login_is_in_flight_or_counts_towards_the_login_rate() {
    let (mut queue, later) = (full_queue(1, 0), NOW.after(Duration::from_secs(2)));
    assert!(!queue.is_idle(later));
    queue.give_back();
    assert!(queue.is_idle(NOW));
    queue.note_success(success_after(1));
    assert!(!queue.is_idle(NOW) && queue.is_idle(later));
}

#[test]
fn frequent_successful_logins_mark_an_account_as_busy() {
    let mut queue = full_queue(1, 0);
    for now in (0..100).map(|login| ProcessTick(NOW.0 + 100 * login)) {
        assert_eq!(queue.rate(now), LoginRate::Quiet);
        queue.note_success(AcceptedLogin { sent_at: now, answered_at: now, was_in_burst: true });
    }
    assert_eq!(queue.rate(ProcessTick(NOW.0 + 10_000)), LoginRate::Busy);
}
