//! What each kind of login costs the directory, and how many round trips its client waits.

use std::collections::HashSet;
use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::reading::Reading;
use bindproxy_tests::request::Change;
use bindproxy_tests::slapd::{Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

/// Longer than `checkSeconds`, and longer than any directory connection may be idle before the proxy probes it.
const REST: Duration = Duration::from_millis(2_200);

fn slapd() -> Slapd {
    slapd_with_service_account(&Settings::default(), "reader-password")
}

fn slapd_with_service_account(settings: &Settings, stored_password: &str) -> Slapd {
    let slapd = Slapd::start(settings);
    slapd.add_user("reader", stored_password);
    // In OpenLDAP, the proxy can tell that password changes and failures are readable only after one of each has
    // happened.
    let changed = slapd.add_user("changed", "former");
    slapd.modify(&changed, &[(Change::Replace, "userPassword", &[b"present"])]);
    assert_eq!(login(&slapd.endpoint(), &changed, "former"), 49);
    slapd
}

fn with_soft_lockout(configuration: Configuration) -> Reading {
    let configuration = configuration.section("softLockout", "").argument("--workers=1");
    let reading = Reading::configured(configuration, &Slapd::dn("reader"), "reader-password");
    reading.safety();
    reading
}

/// Returns the operations in the log from `start` on, without the reads of the rootDSE and the connections of policy
/// discovery.
fn operations(slapd: &Slapd, start: usize) -> Vec<String> {
    let log = slapd.log();
    let connection = |line: &str| line.split(' ').find(|word| word.starts_with("conn=")).map(str::to_owned);
    let discoveries: HashSet<_> =
        log.lines().filter(|line| line.contains("SRCH attr=objectClass vendorName")).map(connection).collect();
    let operation = |line: &str| {
        let (before, rest) =
            line.split_once(" dn=\"").filter(|_| line.contains("method=")).or_else(|| line.split_once(" base=\""))?;
        let (name, _) = rest.strip_prefix("uid=")?.split_once(',')?;
        Some(format!("{} {name}", before.rsplit(' ').next()?))
    };
    log[start..].lines().filter(|line| !discoveries.contains(&connection(line))).filter_map(operation).collect()
}

#[test]
fn each_kind_of_login_sends_only_the_expected_operations() {
    let slapd = slapd();
    let policy = "connectTimeoutSeconds: 60, requestTimeoutSeconds: 60, healthCheck: {enabled: false}";
    let plain = Configuration::in_front_of(&slapd.endpoint()).section("upstreamPolicy", policy);
    let (defaults, protected) = (plain.start(), with_soft_lockout(plain));
    let first = ["BIND reader", "SRCH b", "BIND b"];
    let typing_error = [&first[..], &["BIND reader", "SRCH b"]].concat();
    let cases: [(_, _, [&[&str]; 4]); 2] = [
        (&defaults, "a", [&["BIND a"], &["BIND a"], &["BIND a"], &[]]),
        (&protected.proxy, "b", [&first, &["BIND b"], &typing_error, &["SRCH b"]]),
    ];
    // Add all accounts first. A failure just after a password change is cached only briefly, and without reading the
    // account.
    for (proxy, dn, expected) in cases.map(|(proxy, user, expected)| (proxy, slapd.add_user(user, "right"), expected)) {
        let logins = [
            ("first", "right", 0),
            ("usual", "right", 0),
            ("typing error", "wrong", 49),
            ("old password", "wrong", 49),
        ];
        for ((kind, password, code), expected) in logins.into_iter().zip(expected) {
            if kind == "old password" {
                sleep(REST);
            }
            let start = slapd.log().len();
            assert_eq!(login(&proxy.endpoint(), &dn, password), code);
            wait::until_true("the log", PATIENCE, || operations(&slapd, start).len() >= expected.len());
            assert_eq!(operations(&slapd, start), expected, "{kind}");
        }
    }
}

mod slow {
    use bindproxy::codec::code::SUCCESS;
    use bindproxy_tests::forwarder::{Forgotten, Forwarder};
    use bindproxy_tests::proxy::Proxy;
    use bindproxy_tests::request;
    use rustix::process::Signal;

    use super::*;

    const ROUND_TRIP: Duration = Duration::from_millis(40);
    /// bcrypt of `reader-password`, at a cost of 10.
    const SLOW_HASH: &str = "{CRYPT}$2b$10$abcdefghijklmnopqrstuu8MJnpSqnyCfmnItaJ5Gur53GWvsQBAK";

    /// Waits until the health check has found its persistent connection alive the given number of times.
    fn checks(slapd: &Slapd, count: usize) {
        let probes = || slapd.logged("SRCH attr=1.1");
        let before = probes();
        wait::until_true("health checks", 2 * PATIENCE, || probes() >= before + count);
    }

    /// Returns the results of logins that may each make only the given number of round trips.
    ///
    /// The proxy is frozen until all logins are sent. So each login takes a directory connection that was idle before,
    /// rather than one for which the proxy has already made some of the round trips in the background.
    fn at_once<const N: usize>(
        proxy: &Proxy,
        network: &Forwarder,
        round_trips: u32,
        logins: [(&str, &str); N],
    ) -> [u32; N] {
        let mut clients = logins.map(|_| proxy.endpoint().connect());
        proxy.process().signal(Signal::STOP);
        for (client, (dn, password)) in clients.iter_mut().zip(logins) {
            client.send(&request::message(1, &request::bind(dn, password)));
        }
        network.within(round_trips, || {
            proxy.process().signal(Signal::CONT);
            clients.map(|mut client| client.frame().code())
        })
    }

    /// Starts a proxy without health checks. It then has no evidence that idle connections survive, and stops trusting
    /// each one after [`REST`]. With health checks, that would take a longer pause than any before it.
    fn without_checks(network: &Forwarder, reuses_connections: bool) -> Reading {
        let configuration = Configuration::in_front_of(&network.endpoint());
        let policy = format!("healthCheck: {{enabled: false}}, reuseConnections: {reuses_connections}");
        let reading = with_soft_lockout(configuration.section("upstreamPolicy", &policy));
        wait_for_idle_pool(&reading.proxy);
        reading
    }

    fn wait_for_idle_pool(proxy: &Proxy) {
        proxy.wait_for_metric("bindproxy_upstream_connections", &[("state", "idle")], 4.0);
        proxy.wait_for_gauge("bindproxy_upstream_connections", &[("state", "busy")], 0.0);
    }

    /// The three logins reuse the newest of the service account's pooled connections. The mistyped passwords arrive at
    /// the same time, so they also need the connections that have been idle for longer.
    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn concurrent_mistyped_passwords_are_answered_within_two_round_trips_after_a_few_logins() {
        let slapd = slapd();
        let accounts = ["a", "b", "c"].map(|user| slapd.add_user(user, "right"));
        let network = Forwarder::start(slapd.endpoint().socket_address()).with_round_trip(ROUND_TRIP);
        let reading = with_soft_lockout(Configuration::in_front_of(&network.endpoint()));
        wait_for_idle_pool(&reading.proxy);
        for dn in &accounts {
            assert_eq!(login(&reading.proxy.endpoint(), dn, "right"), 0);
            sleep(Duration::from_secs(4));
        }
        let typing_errors = accounts.each_ref().map(|dn| (dn.as_str(), "wrong"));
        assert_eq!(at_once(&reading.proxy, &network, 2, typing_errors), [49; 3], "within two round trips");
        assert_eq!(accounts.map(|dn| slapd.failures(&dn)), [1; 3]);
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn an_idle_period_adds_no_round_trip_to_a_login_that_reads_its_account() {
        let slapd = slapd();
        let [usual, mistyping, new] = ["usual", "mistyping", "new"].map(|user| slapd.add_user(user, "right"));
        let network = Forwarder::start(slapd.endpoint().socket_address()).with_round_trip(ROUND_TRIP);
        let reading = without_checks(&network, true);
        let proxy = &reading.proxy;
        for dn in [&usual, &mistyping] {
            assert_eq!(login(&proxy.endpoint(), dn, "right"), 0);
        }
        sleep(REST);
        assert_eq!(at_once(proxy, &network, 2, [(&mistyping, "wrong")]), [49], "a typing error");
        wait_for_idle_pool(proxy);
        assert_eq!(at_once(proxy, &network, 1, [(&usual, "right")]), [0], "the usual password, on a pooled connection");
        sleep(REST);
        let logins = [(mistyping.as_str(), "right"), (&new, "right")];
        assert_eq!(
            at_once(proxy, &network, 2, logins),
            [0; 2],
            "the usual password after a failure, and a first login"
        );
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_read_on_a_connection_dropped_by_a_firewall_is_repeated_and_its_bind_is_sent_once() {
        for (forgotten, reuses_connections) in
            [(Forgotten::Dropped, true), (Forgotten::Reset, true), (Forgotten::Dropped, false)]
        {
            let slapd = slapd();
            let logins = [("wrong", 49), ("right", 0)]
                .map(|(password, code)| (slapd.add_user(password, "right"), password, code));
            let firewall = Forwarder::start(slapd.endpoint().socket_address());
            firewall.forget_after(Duration::from_secs(3), forgotten);
            let network = Forwarder::start(firewall.address()).with_round_trip(ROUND_TRIP);
            let reading = without_checks(&network, reuses_connections);
            for (dn, password, code) in logins {
                sleep(Duration::from_secs(4));
                let result = login(&reading.proxy.endpoint(), &dn, password);
                assert_eq!((result, slapd.binds(&dn)), (code, 1), "{forgotten:?}, {reuses_connections}");
            }
            let failed_reads = reading.proxy.metric("bindproxy_account_reads_total", &[("result", "failed")]);
            assert!(failed_reads > 0.0, "otherwise this test shows nothing");
        }
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn each_kind_of_login_stays_within_its_round_trips_to_a_distant_server() {
        let slapd = slapd();
        let network = Forwarder::start(slapd.endpoint().socket_address()).with_round_trip(ROUND_TRIP);
        let reading = with_soft_lockout(Configuration::in_front_of(&network.endpoint()));
        let (front, dn) = (reading.proxy.endpoint(), slapd.add_user("far", "right"));
        // The proxy delays a login with a password that has just been set, so create all accounts first.
        let [first, other, stale] = ["first-of-all", "other", "stale"].map(|user| slapd.add_user(user, "right"));
        let warm: Vec<_> = (0..6).map(|round| slapd.add_user(&format!("warm-{round}"), "right")).collect();
        let mut staying = front.connect();
        checks(&slapd, 2);
        // The pooled connections have been idle for longer than the health check's connection. This login shows the
        // proxy that connections survive being idle for that long.
        assert_eq!(staying.bind(&first, "right"), 0);
        assert_eq!(network.within(3, || login(&front, &dn, "right")), 0, "a first login, perhaps with a probe");
        for name in &warm {
            assert_eq!(login(&front, name, "right"), 0);
        }
        assert_eq!(network.within(2, || login(&front, &stale, "right")), 0, "a first login");
        assert_eq!(network.within(1, || login(&front, &dn, "right")), 0, "the usual password");
        assert_eq!(network.within(2, || login(&front, &stale, "wrong")), 49, "a typing error");
        assert_eq!(login(&front, &stale, "wrong"), 49);
        assert_eq!(network.within(2, || staying.bind(&other, "right")), 0, "a first login of a client that stays");
        sleep(REST);
        assert_eq!(network.within(1, || login(&front, &dn, "right")), 0, "the usual password after a rest");
        assert_eq!(network.within(1, || login(&front, &stale, "wrong")), 49, "an old password");
        assert_eq!(slapd.failures(&stale), 1);
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn no_client_waits_for_the_service_accounts_login_at_a_near_server_with_a_slow_hash() {
        let slapd = slapd_with_service_account(&Settings::default(), SLOW_HASH);
        let [first, second, new, mistyping] = ["a", "b", "c", "d"].map(|user| slapd.add_user(user, "right"));
        let network = Forwarder::start(slapd.endpoint().socket_address());
        let reading = with_soft_lockout(Configuration::in_front_of(&network.endpoint()).keep_read_limit());
        let proxy = &reading.proxy;
        // Together with policy discovery, these two logins show the proxy that logins of the service account are slow.
        for dn in [&first, &second] {
            assert_eq!(login(&proxy.endpoint(), dn, "right"), 0);
        }
        for (dn, password, code) in [(&new, "right", 0), (&mistyping, "wrong", 49)] {
            wait_for_idle_pool(proxy);
            // After this pause, a login needs three round trips: a probe of the idle connection, the account read, and
            // the bind.
            sleep(REST);
            assert_eq!(at_once(proxy, &network, 3, [(dn, password)]), [code], "{password}");
        }
        wait::until_true("the read after the failure", PATIENCE, || {
            slapd.logged(&format!("SRCH base=\"{mistyping}\"")) == 2
        });
        assert_eq!(slapd.failures(&mistyping), 1);
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_short_idle_timeout_does_not_make_an_idle_proxy_repeat_its_logins() {
        const WORKERS: usize = 16;
        let slapd = slapd_with_service_account(&Settings::default(), SLOW_HASH);
        let service_account = Slapd::dn("reader");
        let configuration = Configuration::in_front_of(&slapd.endpoint())
            .section("softLockout", "")
            .section("upstreamPolicy", "idleTimeoutSeconds: 5, healthCheck: {enabled: false}")
            .argument(&format!("--workers={WORKERS}"));
        let reading = Reading::configured(configuration.keep_read_limit(), &service_account, "reader-password");
        reading.safety();
        for user in ["a", "b", "c"] {
            assert_eq!(login(&reading.proxy.endpoint(), &slapd.add_user(user, "right"), "right"), SUCCESS);
        }
        let idle = || reading.proxy.metric("bindproxy_upstream_connections", &[("state", "idle")]);
        wait::until_true("the spare connections", 2 * PATIENCE, || idle() >= WORKERS as f64);

        let before = slapd.binds(&service_account);
        // Three idle timeouts, each of which would replace all spare connections.
        sleep(Duration::from_secs(18));
        let logins = slapd.binds(&service_account) - before;
        assert!(logins < WORKERS, "{logins} logins");
        wait::until_true("one spare connection per worker", PATIENCE, || idle() == WORKERS as f64);
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn many_workers_share_their_idle_connections_and_try_an_outdated_service_account_password_only_once() {
        let slapd = slapd();
        let network = Forwarder::start(slapd.endpoint().socket_address()).with_round_trip(ROUND_TRIP);
        let configuration = Configuration::in_front_of(&network.endpoint()).section("softLockout", "");
        let service_account = Slapd::dn("reader");
        let reading = Reading::configured(configuration.argument("--workers=64"), &service_account, "reader-password");
        let idle = || reading.proxy.metric("bindproxy_upstream_connections", &[("state", "idle")]);
        wait::until_true("the spare connections", 2 * PATIENCE, || idle() >= 32.0);
        // Wait first. Within a second of a successful login, the service account's logins could run concurrently
        // instead of one at a time.
        checks(&slapd, 2);
        assert_eq!(idle(), 32.0);

        slapd.modify(&service_account, &[(Change::Replace, "userPassword", &[b"changed"])]);
        let accounts: Vec<_> = (0..40).map(|user| slapd.add_user(&format!("rush-{user}"), "right")).collect();
        std::thread::scope(|scope| {
            for dn in &accounts {
                scope.spawn(|| assert_eq!(login(&reading.proxy.endpoint(), dn, "right"), 0));
            }
        });
        wait::until_true("a login of the service account", PATIENCE, || slapd.failures(&service_account) > 0);
        checks(&slapd, 1);
        assert_eq!(slapd.failures(&service_account), 1);
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn concurrent_guesses_lock_no_account_although_the_proxy_answers_them_before_it_counts_them() {
        let slapd = slapd();
        let network = Forwarder::start(slapd.endpoint().socket_address()).with_round_trip(ROUND_TRIP);
        let reading = with_soft_lockout(Configuration::in_front_of(&network.endpoint()));
        let (front, dn) = (reading.proxy.endpoint(), slapd.add_user("guessed", "right"));
        std::thread::scope(|scope| {
            for client in 0..4 {
                let (front, dn) = (&front, &dn);
                scope.spawn(move || {
                    (0..3).for_each(|guess| assert_eq!(login(front, dn, &format!("{client}-{guess}")), 49))
                });
            }
        });
        assert!((1..=2).contains(&slapd.failures(&dn)) && !slapd.locked(&dn));
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn an_old_password_fails_once_under_two_names_even_if_the_account_was_unreadable_when_it_last_worked() {
        let service_account = Slapd::dn("reader");
        let hidden = format!("to filter=(description=hidden) by dn.exact={service_account} none by * break");
        let settings = Settings { access: vec![hidden, "to * by * read".to_owned()], ..Settings::default() };
        // With a slow hash, the account read after the failure has to wait for the service account's login. That gives
        // the bind under the second name time to overtake the read.
        let slapd = slapd_with_service_account(&settings, SLOW_HASH);
        let dn = slapd.add_user_with("unread", "old", &[("description", "hidden")]);
        let network = Forwarder::start(slapd.endpoint().socket_address()).with_round_trip(ROUND_TRIP);
        let configuration = Configuration::in_front_of(&network.endpoint()).argument("--workers=1");
        let reading = Reading::configured(configuration, &service_account, "reader-password");
        reading.safety();
        let front = reading.proxy.endpoint();
        assert_eq!(login(&front, &dn, "old"), 0);
        slapd.modify(&dn, &[(Change::Delete, "description", &[]), (Change::Replace, "userPassword", &[b"new"])]);
        sleep(REST);
        wait_for_idle_pool(&reading.proxy);

        let names = [dn.clone(), dn.replace("uid=", "userid=")];
        assert_eq!(names.map(|name| login(&front, &name, "old")), [49; 2]);
        assert_eq!(slapd.failures(&dn), 1);
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_connection_that_a_firewall_has_dropped_does_not_fail_a_login() {
        let slapd = slapd();
        let dn = slapd.add_user("forgotten", "right");
        let firewall = Forwarder::start(slapd.endpoint().socket_address());
        firewall.forget_after(Duration::from_secs(7), Forgotten::Dropped);
        let network = Forwarder::start(firewall.address()).with_round_trip(ROUND_TRIP);
        let proxy = Configuration::in_front_of(&network.endpoint()).argument("--workers=1").start();
        checks(&slapd, 1);
        for rest in [0, 4, 8, 6, 8] {
            sleep(Duration::from_secs(rest));
            assert_eq!(login(&proxy.endpoint(), &dn, "right"), 0, "after {rest} s");
        }
    }
}
