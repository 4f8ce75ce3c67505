//! Guessing cannot lock an account. The tests check the failure count of the directory, which locks at the third
//! failure.

use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use bindproxy_tests::forwarder::Forwarder;
use bindproxy_tests::guessing::{ATTACKER, login_from};
use bindproxy_tests::lab::Lab;
use bindproxy_tests::lab::plan::Plan;
use bindproxy_tests::lab::pod::Pod;
use bindproxy_tests::process;
use bindproxy_tests::proxy::{PATIENT, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use super::settled::{SERVICE_ACCOUNT_PASSWORD, SETTLED, Settled, account, reset, start};

const POLICY: (&str, &str) = ("lockoutPolicy", "maxFailures: 3, windowSeconds: 0, lockoutSeconds: 0");

const ATTACKERS: usize = 12;
const GUESSES: usize = 60;

#[test]
fn sixty_wrong_passwords_at_once_do_not_lock_the_account() {
    let (directory, reading) = start(&[("softLockout", "reserve: 1"), POLICY]);
    let front = reading.proxy.endpoint();
    for (user, is_known) in [("guessed", true), ("guessed-unknown", false)] {
        let dn = account(user);
        if is_known {
            assert_eq!(login(&front, dn, "right"), 0);
        }
        thread::scope(|scope| {
            for attacker in 0..ATTACKERS {
                let front = &front;
                scope.spawn(move || {
                    for guess in (attacker..GUESSES).step_by(ATTACKERS) {
                        assert_eq!(login_from(ATTACKER, front, dn, &format!("guess-{guess}")), 49);
                    }
                });
            }
        });
        // Only one guess reaches the directory. Soft lockout reserves the second attempt before the lockout for the
        // user.
        directory.assert_failures(dn, 1);
        assert!(!directory.locked(dn));
        let known = if is_known { login(&front, dn, "right") } else { 0 };
        assert_eq!(known, 0, "the owner is let in while others guess");
        assert_eq!(login(&directory.endpoint(), dn, "right"), 0);
    }
    let [throttled, blocked] = ["lockout_refused", "source_stopped"]
        .map(|decision| reading.proxy.metric("bindproxy_binds_total", &[("decision", decision)]));
    assert!(throttled >= 40.0 && throttled + blocked >= (GUESSES * 2 - 10) as f64, "{throttled} and {blocked}");
    assert!(reading.proxy.log().contains("throttling unknown and stale passwords"));
}

/// The proxy has never seen the correct password, and guesses have used up the attempts that soft lockout forwards.
#[test]
fn after_a_flush_soft_lockout_forwards_the_next_password() {
    let (directory, reading) = start(&[("softLockout", "reserve: 2"), POLICY]);
    let dn = account("flushed-owner");
    let front = reading.proxy.endpoint();
    for guess in ["one", "two", "three"] {
        assert_eq!(login(&front, dn, guess), 49);
    }
    assert_eq!(login(&front, dn, "right"), 49);
    let said = reading.explain(dn);
    assert_eq!((&said["account"]["failures"], &said["account"]["heldBackFrom"]), (&1.into(), &2.into()), "{said}");
    let flush = || process::run(Command::new(binary()).args(["flush", dn, "--admin"]).arg(reading.proxy.admin_url()));
    flush();
    assert_eq!(login(&front, dn, "right"), 0);
    flush();
    for guess in ["four", "five", "six"] {
        assert_eq!(login(&front, dn, guess), 49);
    }
    assert!(!directory.locked(dn));
}

/// Devices keep several old passwords, and try them often enough to lock the account. An administrator sets a new one.
#[test]
fn a_new_password_is_accepted_while_six_devices_send_old_ones() {
    let (directory, reading) = start(&[("softLockout", "reserve: 2"), POLICY]);
    let dn = account("six-devices");
    let front = reading.proxy.endpoint();
    let devices = || (0..18).for_each(|attempt| assert_eq!(login(&front, dn, &format!("device-{}", attempt % 6)), 49));
    devices();
    reset(directory, dn, "new");
    thread::sleep(SETTLED);
    devices();
    assert_eq!(login(&front, dn, "new"), 0, "at the first try");
    devices();
    assert!(directory.failures(dn) <= 2 && !directory.locked(dn));
}

mod slow {
    use super::*;

    /// An attacker guesses continuously while the user logs in. With a guess limit, the attacker would be blocked
    /// before the user's second login, and no guess would overlap with the later logins.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn the_user_can_log_in_while_attackers_guess() {
        let (directory, reading) = start(&[("softLockout", "reserve: 1, extraGuesses: -1"), POLICY]);
        let dn = account("works");
        let (front, ends) = (reading.proxy.endpoint(), AtomicBool::new(false));
        // The user logs in first. Otherwise, guesses may use up the attempts that soft lockout forwards before the
        // proxy knows the correct password.
        assert_eq!(login(&front, dn, "right"), 0);
        let guesses = thread::scope(|scope| {
            let attacker = scope.spawn(|| {
                let mut guesses = 0;
                while !ends.load(Ordering::Relaxed) {
                    assert_eq!(login(&front, dn, &format!("guess-{guesses}")), 49);
                    guesses += 1;
                    thread::sleep(Duration::from_millis(20));
                }
                guesses
            });
            let logins: Vec<u32> = (0..20)
                .map(|_| {
                    thread::sleep(Duration::from_millis(500));
                    login(&front, dn, "right")
                })
                .collect();
            ends.store(true, Ordering::Relaxed);
            assert_eq!(logins, [0; 20]);
            attacker.join().expect("the guesser's thread")
        });
        println!("{guesses} guesses beside 20 logins");
        assert!(!directory.locked(dn));
    }

    /// Each pod tries the given number of different passwords, on two connections at the same time.
    fn guess(pods: &[&Pod], dn: &str, guesses: usize) {
        thread::scope(|scope| {
            for pod in pods {
                for half in 0..2 {
                    scope.spawn(move || {
                        for guess in 0..guesses / 2 {
                            assert_eq!(login(&pod.endpoint(), dn, &format!("guess-{}-{half}-{guess}", pod.name())), 49);
                        }
                    });
                }
            }
        });
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn five_members_share_one_limit_on_the_failed_binds_forwarded_for_an_account() {
        let Settled { directory, service_account, .. } = Settled::shared();
        // The pods have network namespaces of their own, and cannot reach a directory that listens on 127.0.0.1.
        let forwarder = Forwarder::start_at(([0, 0, 0, 0], 0).into(), directory.endpoint().socket_address());
        let files = Scratch::new("members");
        let password = files.write("directory.password", SERVICE_ACCOUNT_PASSWORD);
        let service_account = format!("bindDN: '{service_account}', passwordFile: {}", password.display());
        let plan = Plan::new(5, forwarder.address()).section("directory", &service_account).section(POLICY.0, POLICY.1);
        // For an exact failure count, members must wait for the account's coordinating member. In `Lease` mode they
        // proceed without its answer after 100 ms, and on a busy machine a member that has just started is occasionally
        // that late.
        let plan = plan.coordination("Strict");
        let mut lab = Lab::start(&plan.section("softLockout", "reserve: 2").section("upstreamPolicy", PATIENT));
        let counted = |dn: &str, at_most: usize, when: &str| {
            // 389 DS counts a failure only after it has answered the bind.
            wait::until_true("a failure", PATIENCE, || directory.failures(dn) > 0);
            thread::sleep(Duration::from_millis(200));
            let (failures, locked) = (directory.failures(dn), directory.locked(dn));
            println!("{when}: {failures} of 3");
            assert!((1..=at_most).contains(&failures) && !locked, "{when}: {failures} failures, locked: {locked}");
        };
        let [together, parted, killed, killed_too] = ["together", "parted", "killed", "killed-too"].map(account);

        let watch = Stopwatch::start();
        guess(&lab.some(&[0, 1, 2, 3, 4]), together, 24);
        watch.report("120 guesses");
        counted(together, 1, "together");

        for pod in 0..5 {
            lab.pod_mut(pod).set_coordination("Lease");
            lab.pod(pod).reload();
        }
        lab.part(&[0, 1], &[2, 3, 4]);
        // Until a member notices the partition, it asks a member on the other side for permission, gets no answer, and
        // then forwards a guess on its own.
        wait::until_true("the partition to be noticed", PATIENCE, || {
            lab.pods().iter().map(|pod| pod.peers("alive")).eq([1.0, 1.0, 2.0, 2.0, 2.0])
        });
        guess(&lab.some(&[0, 1, 2, 3, 4]), parted, 8);
        counted(parted, 2, "parted");
        lab.network().heal();
        lab.wait_until_whole(PATIENCE);

        thread::scope(|scope| {
            let others = lab.some(&[1, 2, 3, 4]);
            let attackers = [killed, killed_too].map(|dn| {
                scope.spawn({
                    let others = others.clone();
                    move || guess(&others, dn, 12)
                })
            });
            lab.pod(0).process().signal(rustix::process::Signal::KILL);
            attackers.into_iter().for_each(|attacker| attacker.join().expect("a guesser's thread"));
        });
        counted(killed, 2, "a member is killed meanwhile");
        counted(killed_too, 2, "a member is killed meanwhile");

        for _ in 0..2 {
            (0..5).for_each(|pod| lab.pod_mut(pod).kill());
            lab.launch(&[0, 1, 2, 3, 4]);
            lab.wait_until_whole(PATIENCE);
            guess(&lab.some(&[0, 1, 2, 3, 4]), together, 4);
        }
        // The restarted members have forgotten the attack, so the attacker gets the one attempt that soft lockout
        // reserves for the user, but no more.
        counted(together, 2, "after two restarts of all members");
    }
}
