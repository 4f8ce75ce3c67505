//! `upstreams[].discover`: the servers come from a name server, and their logs tell where the binds went.

mod site;

use bindproxy::codec::code::INVALID_CREDENTIALS;
use bindproxy_tests::stale_device::{login, try_login};
use bindproxy_tests::wait;
use site::{ALICE, CLEAR, SOON, SRV, Site, endpoints, log_in_until, upstream_in};

use crate::reload_command::expect_to_wait;

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn binds_are_distributed_by_weight_among_the_srv_records_with_the_best_priority() {
    let site = Site::of(3);
    site.list(&[(0, 0, 3), (1, 0, 1), (2, 1, 100)]);
    let proxy = site.by_srv(CLEAR).start();
    let binds = site.logins(&proxy, 1_000);
    println!("binds for the weights 3 and 1: {binds:?}");
    assert!((675..=825).contains(&binds[0]) && binds[0] + binds[1] == 1_000, "{binds:?}");
    assert!(site.servers[1].logged(" ACCEPT ") < 100, "each endpoint keeps its idle connections");
    let first = &upstream_in(&proxy, "/api/v1/status")["endpoints"][0];
    assert!(first["address"].as_str().unwrap().starts_with("dc0.corp.test:") && first["weight"] == 3, "{first}");
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn a_server_whose_dns_record_is_gone_gets_no_new_bind_and_keeps_its_clients_until_it_fails() {
    let site = Site::of(2);
    site.list(&[(0, 0, 1)]);
    let proxy = site.by_srv(CLEAR).start();
    let mut logged_in = proxy.endpoint().connect();
    assert_eq!(logged_in.bind(ALICE, "right"), 0);

    site.list(&[(1, 0, 1)]);
    log_in_until(&proxy, "a bind at the new server", || site.binds()[1] > 0);
    let log = site.servers[1].log();
    assert!(log.find("SRCH attr=supportedControl").unwrap() < log.find(&format!("BIND dn=\"{ALICE}")).unwrap());
    assert_eq!(site.logins(&proxy, 50), [0, 50]);

    let checks = || site.servers[0].logged("SRCH attr=supportedControl");
    let before = checks();
    wait::until_true("two checks of the unlisted server", SOON, || {
        assert_eq!(logged_in.who_am_i(), format!("dn:{ALICE}"));
        checks() >= before + 2
    });

    site.servers[0].process().freeze();
    logged_in.set_patience(2 * SOON);
    assert!(logged_in.frames_to_end().is_empty());
    site.servers[0].process().thaw();
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn an_old_password_is_forwarded_once_although_the_srv_record_alternates_between_two_servers() {
    let site = Site::of(2);
    site.list(&[(0, 0, 1)]);
    let proxy = site.by_srv(CLEAR).section("cache", "firstTTLSeconds: 900").start();
    for number in [0, 1, 0] {
        site.list(&[(number, 0, 1)]);
        wait::until_true("the lookup", SOON, || {
            upstream_in(&proxy, "/api/v1/status")["endpoints"].to_string().contains(&format!("dc{number}."))
        });
        assert_eq!(login(&proxy.endpoint(), ALICE, "old"), INVALID_CREDENTIALS);
    }
    assert_eq!(site.binds(), [1, 0]);
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn only_the_clients_of_a_killed_server_notice() {
    let mut site = Site::of(3);
    site.list(&[(0, 0, 1), (1, 0, 1), (2, 0, 1)]);
    let proxy = site.by_srv(CLEAR).section("upstreamPolicy", "sharing: {mode: \"Off\"}").start();
    let (mut of_the_first, mut others) = (Vec::new(), Vec::new());
    wait::until_true("clients at every server", SOON, || {
        let (before, mut client) = (site.binds()[0], proxy.endpoint().connect());
        assert_eq!(client.bind(ALICE, "right"), 0);
        if site.binds()[0] > before { &mut of_the_first } else { &mut others }.push(client);
        site.binds().iter().all(|&binds| binds >= 2)
    });
    site.servers[0].stop();
    for mut client in of_the_first {
        assert!(client.frames_to_end().is_empty());
    }
    for mut client in others {
        assert_eq!(client.who_am_i(), format!("dn:{ALICE}"));
    }
    log_in_until(&proxy, "one endpoint down", || endpoints(&proxy) == [2, 1]);
    assert!(proxy.metric("bindproxy_upstream_up", &[]) > 0.0);
    let health = upstream_in(&proxy, "/statusz");
    assert!(health["reason"] == "Healthy" && health["endpoints"][0]["reason"] == "ConnectFailed", "{health}");
}

/// This test covers a short DNS outage. One that lasts the full ten minutes is tested in
/// `upstream/discover/listing.rs`.
#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn the_discovered_servers_stay_in_use_while_the_name_server_is_down() {
    let site = Site::of(2);
    site.list(&[(0, 0, 1), (1, 0, 1)]);
    let proxy = site.by_srv(CLEAR).start();
    drop(site.names);
    log_in_until(&proxy, "a failed lookup", || proxy.log().contains(&format!("cannot resolve {SRV}")));
    proxy.reload();
    log_in_until(&proxy, "a reload", || proxy.log().contains("configuration reloaded"));
    // A restart leaves no idle connection, so the address of the server is needed again.
    for mut server in site.servers {
        server.stop();
        server.start_again();
        let before = server.binds(ALICE);
        log_in_until(&proxy, "a bind on a new connection", || server.binds(ALICE) > before);
    }
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn an_srv_target_must_be_in_the_queried_domain_and_named_in_its_certificate() {
    let site = Site::of(1);
    let ca_file = site.servers[0].authority().ca_file.display();
    let proxy_for = |target: &str, more: &str| {
        site.names.set_records(SRV, vec![site.record(0, target)]);
        site.by_srv(&format!("tls: {{mode: StartTLS, caFile: {ca_file}, {more}}}")).start()
    };
    for (target, reason) in [("dc.evilcorp.test", "DNSFailed"), ("printer.corp.test", "TLSVerifyFailed")] {
        let proxy = proxy_for(target, "");
        let health = upstream_in(&proxy, "/statusz");
        assert!(health["reason"] == reason && health["message"].as_str().unwrap().contains(target), "{health}");
        assert_eq!(try_login(&proxy.endpoint(), ALICE, "right"), None);
        let (is_good, told) = site.check(&proxy);
        assert!(!is_good && told.contains(target) && proxy.log().contains(target), "{told}");
    }
    assert_eq!(site.binds(), [0]);
    for (target, more) in [("dc0.corp.test", ""), ("dc.elsewhere.test", "serverName: dc0.corp.test")] {
        let proxy = proxy_for(target, more);
        assert_eq!(site.logins(&proxy, 1), [1]);
        let (is_good, told) = site.check(&proxy);
        assert!(is_good && told.contains(&format!("ok    corp ({target}:")), "{told}");
    }
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn addresses_that_appear_after_the_start_are_used() {
    let site = Site::of(1);
    let server = &site.servers[0];
    let (port, ca_file) = (server.ldaps().socket_address().port(), server.authority().ca_file.display());
    let upstream = format!(
        "name: corp, discover: {{addresses: dc0.corp.test}}, port: {port}, tls: {{mode: LDAPS, caFile: {ca_file}}}"
    );
    let proxy = site.without_upstreams().written_upstream(&upstream).start();
    assert_eq!(upstream_in(&proxy, "/statusz")["reason"], "DNSFailed");
    assert!(proxy.metric("bindproxy_upstream_up", &[]) < 1.0);
    assert_eq!(try_login(&proxy.endpoint(), ALICE, "right"), None);

    site.names.set_addresses("dc0.corp.test", vec![[127, 0, 0, 2].into(), [127, 0, 0, 3].into()]);
    wait::until_true("a login", SOON, || try_login(&proxy.endpoint(), ALICE, "right") == Some(0));
    assert_eq!((site.binds(), endpoints(&proxy)), (vec![1], [2, 0]));
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn a_reload_that_replaces_the_host_option_with_discover_fails_no_login() {
    let site = Site::of(3);
    site.list(&[(1, 0, 1), (2, 0, 1)]);
    site.servers[2].process().freeze();
    let proxy = site.without_upstreams().upstream("dc0", &site.servers[0].endpoint(), "").start();
    proxy.write(&site.by_srv(CLEAR).section("upstreamPolicy", "connectTimeoutSeconds: 3"));
    proxy.reload();
    log_in_until(&proxy, "a bind at a discovered server", || site.binds()[1] > 0);
    assert_eq!(endpoints(&proxy), [1, 1], "a new server that fails its first check is down at once");
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn with_affinity_all_proxies_send_a_bind_name_to_the_same_server() {
    let site = Site::of(2);
    let names: Vec<_> = (0..30).map(|number| format!("uid=user{number},dc=example,dc=org")).collect();
    for records in [[(0, 0, 1), (1, 0, 1)], [(1, 0, 1), (0, 0, 1)]] {
        site.list(&records);
        let proxy = site.by_srv(CLEAR).section("upstreamPolicy", "strategy: Affinity").start();
        for name in &names {
            assert_eq!(["one", "two"].map(|guess| login(&proxy.endpoint(), name, guess)), [49, 49]);
        }
    }
    let spread = names.iter().map(|name| [0, 1].map(|number| site.servers[number].binds(name)));
    assert_eq!(spread.collect::<std::collections::BTreeSet<_>>(), [[0, 4], [4, 0]].into());
}

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn a_reload_with_a_wrong_dns_name_stays_pending_and_the_proxy_keeps_using_the_current_name() {
    let site = Site::of(2);
    site.list(&[(0, 0, 1)]);
    let proxy = site.by_srv(CLEAR).start();
    assert_eq!(site.logins(&proxy, 1), [1, 0]);
    for (mistake, told) in [
        ("host: dc7.corp.test", "dc7.corp.test"),
        ("discover: {addresses: dc7.corp.test}", "dc7.corp.test"),
        ("discover: {addresses: dc0.corp.test}, port: 1", "correct port"),
        ("discover: {srv: _ldap._tcp.corp.test}", "_ldap._tcp.corp.test"),
    ] {
        proxy.write(&site.without_upstreams().written_upstream(&format!("name: corp, {mistake}, {CLEAR}")));
        expect_to_wait(&proxy, told);
        assert_eq!(site.logins(&proxy, 1), [1, 0]);
    }
    site.list(&[(1, 0, 1)]);
    log_in_until(&proxy, "a bind at the server that is listed now", || site.binds()[1] > 0);

    let before = proxy.configuration_hash();
    site.names.set_records("_ldap._tcp.corp.test", vec![site.record(0, "dc0.corp.test")]);
    log_in_until(&proxy, "the change, once its name exists", || proxy.configuration_hash() != before);
}
