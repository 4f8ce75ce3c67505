//! A load balancer in front of the directory silently drops idle connections, and tells neither side.

mod slow {
    use std::thread;
    use std::time::Duration;

    use bindproxy_tests::forwarder::{Forgotten, Forwarder};
    use bindproxy_tests::ldap::{Connection, Endpoint};
    use bindproxy_tests::pool::{self, End, SUCCESS};
    use bindproxy_tests::slapd::{SUFFIX, Slapd};
    use bindproxy_tests::{crowd, request};

    use super::super::fixture;

    const FORGETS_AFTER: Duration = Duration::from_secs(3);

    /// Runs `work` with the same four clients before and after each of two idle periods.
    fn works_after_idle_periods(uid: &str, work: fn(&Endpoint, &mut Connection, &str) -> End) {
        let slapd = Slapd::shared();
        let dn = slapd.add_user(uid, "right");
        let behind = |forgotten| {
            let balancer = Forwarder::start(slapd.endpoint().socket_address());
            balancer.forget_after(FORGETS_AFTER, forgotten);
            let proxy = fixture::proxy(&balancer.endpoint(), "");
            let front = proxy.endpoint();
            let mut clients = [(); 4].map(|()| front.connect());
            // Leave some idle directory connections in the proxy's pool.
            [(); 4].map(|()| crowd::log_in(&front, &dn, "right")).into_iter().for_each(pool::unbind);
            for idle_periods in 0..3 {
                if idle_periods > 0 {
                    thread::sleep(FORGETS_AFTER + Duration::from_secs(1));
                }
                let ends = clients.each_mut().map(|client| work(&front, client, &dn));
                assert_eq!(ends, [SUCCESS; 4], "after {idle_periods} idle periods, {forgotten:?}");
            }
        };
        thread::scope(|scope| {
            scope.spawn(|| behind(Forgotten::Reset));
            behind(Forgotten::Dropped);
        });
    }

    fn log_in(client: &mut Connection, dn: &str) -> End {
        pool::ask(client, &request::bind(dn, "right"), &[]).end
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_new_client_logs_in_after_a_balancer_dropped_the_connection() {
        works_after_idle_periods("rested-new", |front, _, dn| log_in(&mut front.connect(), dn));
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn a_connected_client_logs_in_again_after_a_balancer_dropped_the_connection() {
        works_after_idle_periods("rested-staying", |_, client, dn| log_in(client, dn));
    }

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn an_anonymous_search_works_after_a_balancer_dropped_the_connection() {
        works_after_idle_periods("rested-anonymous", |_, client, _| {
            pool::ask(client, &crowd::read(SUFFIX, "o"), &[]).end
        });
    }
}
