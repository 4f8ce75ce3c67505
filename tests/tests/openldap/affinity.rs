//! `strategy: Affinity` sends all binds of a name to the same server. So of two servers that each count failed binds,
//! only one counts the failures of that name.

use std::sync::OnceLock;

use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::slapd::Settings;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::two_directories::TwoDirectories;
use bindproxy_tests::wait::{self, PATIENCE};

/// Enough bind names that each of the two servers is assigned some.
const NAMES: usize = 41;
/// More than the directory's threshold.
const GUESSES: usize = 5;

fn directories() -> &'static TwoDirectories {
    static SHARED: OnceLock<TwoDirectories> = OnceLock::new();
    SHARED.get_or_init(|| TwoDirectories::start(&Settings::default()))
}

fn proxy(TwoDirectories([one, other]): &TwoDirectories, weight: u32) -> Proxy {
    Configuration::default()
        .upstream("one", &one.endpoint(), &format!("weight: {weight}"))
        .upstream("other", &other.endpoint(), "")
        .section("upstreamPolicy", "strategy: Affinity, healthCheck: {intervalSeconds: 1}")
        .start()
}

fn assert_shared_out(homes: &[usize]) {
    assert!(homes.contains(&0) && homes.contains(&1), "{homes:?}");
}

/// Half of the names bind on separate connections, and the other half on one long-lived connection.
#[test]
fn all_failed_binds_of_a_name_go_to_the_same_directory_server() {
    let directories = directories();
    let proxy = proxy(directories, 1);
    let names = directories.add_users("guessed", NAMES);
    let mut long = proxy.endpoint().connect();
    for guess in 0..GUESSES {
        for (index, name) in names.iter().enumerate() {
            let password = format!("guess-{guess}");
            let code =
                if index % 2 == 0 { login(&proxy.endpoint(), name, &password) } else { long.bind(name, &password) };
            assert_eq!(code, 49);
        }
    }
    assert_shared_out(&directories.counted_at(&names));
}

/// FreeRADIUS looks each user up as a service account, and then binds as the user on the same connection.
#[test]
fn a_user_bind_after_a_service_account_bind_goes_to_the_server_assigned_to_the_user() {
    let directories = directories();
    let proxy = proxy(directories, 1);
    let names = directories.add_users("looked-up", NAMES);
    let service = &directories.add_users("service", 1)[0];
    let mut connection = proxy.endpoint().connect();
    let passwords = std::iter::once("right".to_owned()).chain((0..GUESSES).map(|guess| format!("guess-{guess}")));
    for password in passwords {
        for name in &names {
            assert_eq!(connection.bind(service, "right"), 0);
            assert_eq!(connection.who_am_i(), format!("dn:{service}"));
            let right = password == "right";
            assert_eq!(connection.bind(name, &password), if right { 0 } else { 49 });
            assert_eq!(connection.who_am_i(), if right { format!("dn:{name}") } else { String::new() });
        }
    }
    assert_shared_out(&directories.counted_at(&names));
}

/// The server that each name is sent to, by the servers' logs.
fn homes(TwoDirectories(servers): &TwoDirectories, front: &Proxy, names: &[String]) -> Vec<usize> {
    let binds = |name: &str| servers.each_ref().map(|server| server.binds(name));
    names
        .iter()
        .map(|name| {
            let before = binds(name);
            assert_eq!(login(&front.endpoint(), name, "right"), 0);
            let [one, other] = binds(name);
            match (one - before[0], other - before[1]) {
                (1, 0) => 0,
                (0, 1) => 1,
                binds => panic!("{name}: one login made {binds:?} binds"),
            }
        })
        .collect()
}

#[test]
fn names_move_to_another_server_only_while_their_assigned_server_is_down() {
    let mut directories = TwoDirectories::start(&Settings::default());
    let proxy = proxy(&directories, 1);
    let names = directories.add_users("moving", NAMES);
    let before = homes(&directories, &proxy, &names);
    assert_shared_out(&before);
    let is_up = || proxy.metric("bindproxy_upstream_up", &[("upstream", "one")]) == 1.0;
    directories.0[0].stop();
    assert_eq!(homes(&directories, &proxy, &names), [1; NAMES], "before the proxy knows that it is down");
    wait::until_true("the server to be down", PATIENCE, || !is_up());
    assert_eq!(homes(&directories, &proxy, &names), [1; NAMES]);
    directories.0[0].start_again();
    wait::until_true("the server to be up", PATIENCE, is_up);
    assert_eq!(homes(&directories, &proxy, &names), before);
}

mod slow {
    use super::*;

    #[test]
    #[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
    fn names_are_distributed_over_the_servers_by_weight() {
        const NAMES: usize = 2_000;
        let directories = directories();
        let proxy = proxy(directories, 3);
        let mut connection = proxy.endpoint().connect();
        for number in 0..NAMES {
            assert_eq!(connection.bind(&format!("uid=weighed-{number},dc=example,dc=org"), "any"), 49);
        }
        let [one, other] = directories.0.each_ref().map(|server| server.logged("BIND dn=\"uid=weighed-"));
        assert_eq!(one + other, NAMES);
        let percent = one as f64 * 100.0 / NAMES as f64;
        assert!((72.0..=78.0).contains(&percent), "{percent} % for weight 3 of 4");
    }
}
