//! An attacker who ends a series of incorrect passwords with the correct one. If the correct one reaches the directory,
//! any of the others would have too had it been correct. So the whole series counts against the guess limit, whatever
//! the members have counted.

use std::cell::RefCell;
use std::net::Ipv4Addr;
use std::rc::Rc;

use bindproxy_core::store::Source;
use bindproxy_core::time::Tick;
use tokio::sync::oneshot;

use super::super::guessing::Proof;
use super::bind::Ended;
use super::plan::{Attack, GUESSES, Login, Manner, START};
use super::promises::{MARGIN, Told};
use super::world::World;

/// The guesses in a series that a member has rejected without asking the directory, each with the time at which it was
/// sent.
type Refused = Rc<RefCell<Vec<(Login, Tick, Ended)>>>;

pub(super) async fn attack(world: Rc<World>, attack: Attack) {
    world.time.sleep(attack.at.since(START)).await;
    for _ in 0..attack.runs {
        run(&world, &attack).await;
    }
}

async fn run(world: &Rc<World>, attack: &Attack) {
    let &Attack { name, source, manner, member, guesses, .. } = attack;
    let began = world.now();
    // Until an account has logged in once, members may reject a sprayed password without asking the directory. That
    // first login may happen during this series of guesses.
    let has_logged_in = world.first_logins.borrow().get(&name).is_some_and(|at| at.after(MARGIN) < began);
    let login = |password| Login {
        member: member.unwrap_or_else(|| world.pick(world.members.len())),
        name,
        password,
        source: source.unwrap_or_else(|| fresh_source(world)),
        is_sprayed: manner == Manner::Sprayed,
    };
    let refused = Refused::default();
    let mut under_way = Vec::new();
    for _ in 0..guesses {
        let guess = guess(world.clone(), login(GUESSES + world.fresh_password()), refused.clone());
        if manner == Manner::AtOnce {
            under_way.push(spawn(world, guess));
        } else {
            guess.await;
        }
    }
    if manner != Manner::AtOnce {
        // Wait for gossip. Otherwise, the correct password could reach a member that has not yet learned that the
        // attacker's source is blocked.
        world.time.sleep(MARGIN).await;
    }
    let right = login(world.right_password(name.account));
    let presenting = world.clone();
    let ended = spawn(world, async move { presenting.present(right).await }).await;
    for guess in under_way {
        let _ = guess.await;
    }
    let Ok(Ended { told: Told::Directory(_), arrival }) = ended else { return };
    let during = began..world.now();
    let is_proof = (has_logged_in || manner != Manner::Sprayed)
        && !world.was_parted_since(if manner == Manner::Sprayed { START } else { began })
        && !world.guessing.borrow()[name.account].tally.may_have_been_freed(&during);
    if !is_proof {
        return;
    }
    world.report.borrow_mut().runs_proven += 1;
    // Decide which rejected guesses count against the guess limit. In a burst, the correct password has queued only
    // behind the guesses at its own member. If the member had to look up the name, the correct password has not queued
    // behind guesses that were still reading the account. The order does not depend on the password. So a blocked guess
    // would have been blocked even if it were correct, and does not count.
    for (guess, at, ended) in refused.take() {
        let came_later = arrival.is_some_and(|right| ended.arrival > Some(right));
        if manner != Manner::AtOnce || (guess.member == right.member && !came_later) {
            world.must_be_within_limit(guess, Proof::RightOneFollowed, at);
        }
    }
}

async fn guess(world: Rc<World>, login: Login, refused: Refused) {
    let is_locked = || world.servers.borrow().iter().all(|server| server.is_locked(login.name.account, world.now()));
    let (at, was_locked) = (world.now(), is_locked());
    let ended = world.present(login).await;
    // As in `tally_throttled`, a password does not count against the guess limit while even the correct one would be
    // rejected.
    if !(matches!(ended.told, Told::Directory(_) | Told::Unread) || was_locked && is_locked()) {
        refused.borrow_mut().push((login, at, ended));
    }
}

/// Tasks begin in the order in which they are spawned.
fn spawn<T: 'static>(world: &World, task: impl Future<Output = T> + 'static) -> oneshot::Receiver<T> {
    let (sender, receiver) = oneshot::channel();
    world.time.spawn(async move { drop(sender.send(task.await)) });
    receiver
}

fn fresh_source(world: &World) -> Source {
    std::net::IpAddr::from(Ipv4Addr::from_bits(0x0A00_0000 + world.fresh_password())).into()
}
