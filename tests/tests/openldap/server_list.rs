//! Edits of the server list do not interrupt running operations, do not delay a switch to a valid server, and do not
//! lock the service account.

use bindproxy::codec::code::SUCCESS;
use bindproxy_tests::cluster::Cluster;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, PEOPLE, Settings, Slapd, listed_people};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{crowd, request};

use crate::migration::{OFTEN, alice, apply, await_open_port, expect_to_leave, expect_to_stay, logged_in, with_alice};
use crate::reload_command::{command, expect_to_wait};
use crate::transaction::Transaction;

/// Lists the servers in the order of their priority.
fn listing(servers: &[&Slapd]) -> Configuration {
    let mut configuration = Configuration::default().section("upstreamPolicy", OFTEN);
    for (priority, server) in servers.iter().enumerate() {
        let name = format!("port-{}", server.endpoint().socket_address().port());
        configuration = configuration.upstream(&name, &server.endpoint(), &format!("priority: {priority}"));
    }
    configuration
}

fn reading(servers: &[&Slapd], files: &Scratch) -> Configuration {
    let account = format!("bindDN: '{}', passwordFile: {:?}", Slapd::dn("reader"), files.join("password"));
    listing(servers).section("directory", &account)
}

fn saved(password: &str) -> Scratch {
    let files = Scratch::new("service-account");
    files.write("password", password);
    files
}

fn with_service_account(settings: &Settings, password: &str) -> Slapd {
    let slapd = with_alice(settings);
    slapd.add_user("reader", password);
    slapd
}

fn closed() -> Settings {
    Settings { access: vec!["to * by users read by * none".to_owned()], ..Settings::default() }
}

fn await_checks(slapd: &Slapd, count: usize) {
    let checks = || slapd.logged("SRCH attr=supportedControl");
    let before = checks();
    wait::until_true("health checks", PATIENCE, || checks() >= before + count);
}

#[test]
fn a_paged_search_finishes_at_a_removed_server() {
    let old = Slapd::start(&Settings { entries: listed_people(40, 1), ..Settings::default() });
    let new = Slapd::start(&Settings::default());
    for is_shared in [false, true] {
        let proxy = if is_shared { crowd::eager_proxy(&old.endpoint(), 1) } else { listing(&[&old]).start() };
        let [idle, mut client] = [(); 2].map(|()| crowd::log_in(&proxy.endpoint(), ADMIN, ADMIN_PASSWORD));
        if is_shared {
            proxy.wait_for_metric("bindproxy_shared_sessions", &[], 2.0);
        }
        let (_, mut cookie) = crowd::page(&mut client, PEOPLE, b"");
        apply(&proxy, &listing(&[&new]));
        expect_to_leave(idle);
        await_checks(&new, 2);
        let mut pages = 1;
        while !cookie.is_empty() {
            let (result, next) = crowd::page(&mut client, PEOPLE, &cookie);
            assert_eq!(result.code(), SUCCESS);
            cookie = next;
            pages += 1;
        }
        assert_eq!(pages, 40);
        expect_to_leave(client);
    }
}

#[test]
fn a_transaction_finishes_at_a_removed_server() {
    let [old, new] = [(); 2].map(|()| with_alice(&Settings::default()));
    let proxy = listing(&[&old, &new]).start();
    let idle = logged_in(&proxy);
    let mut transaction = Transaction::start(crowd::log_in(&proxy.endpoint(), ADMIN, ADMIN_PASSWORD));
    apply(&proxy, &listing(&[&new]));
    expect_to_leave(idle);
    await_checks(&new, 2);
    transaction.write(&old, &request::replace_password(&alice(), "changed"));
    transaction.end(true);
    expect_to_leave(transaction.client);
    assert_eq!(old.endpoint().connect().bind(&alice(), "changed"), SUCCESS);
}

#[test]
fn a_server_without_anonymous_access_takes_over_even_during_an_outage() {
    let files = saved("secret");
    let new = with_service_account(&closed(), "secret");
    for is_standby in [false, true] {
        let mut old = with_service_account(&Settings::default(), "secret");
        let proxy = reading(&[&old, &new][..=usize::from(is_standby)], &files).start();
        drop(logged_in(&proxy));
        await_checks(&old, 3);
        old.stop();
        apply(&proxy, &reading(&[&new], &files));
        await_open_port(&proxy.endpoint());
        drop(logged_in(&proxy));
    }
}

#[test]
fn a_reload_to_a_server_that_rejects_the_service_account_costs_the_whole_cluster_one_failed_bind() {
    let files = saved("old password");
    let old = with_service_account(&Settings::default(), "old password");
    let new = with_service_account(&closed(), "new password");
    let cluster = Cluster::new(files.path(), "corp", 3);
    let configuration = |number, slapd| reading(&[slapd], &files).member(&cluster.member(number), "");
    let members = [0, 1, 2].map(|number| configuration(number, &old).start());
    for member in &members {
        member.wait_for_gauge("bindproxy_cluster_peers", &[("state", "alive")], 2.0);
        drop(logged_in(member));
    }
    await_checks(&old, 9);
    for (number, member) in members.iter().enumerate() {
        member.write(&configuration(number, &new));
    }
    for member in members.iter().cycle().take(9) {
        expect_to_wait(member, "the directory rejects directory.bindDN");
    }

    files.write("password", "new password");
    for member in &members {
        assert_eq!(command(member, &["reload"]).0, 0);
    }
    assert_eq!([&old, &new].map(|slapd| slapd.refused_binds(&Slapd::dn("reader"))), [0, 1]);
}

#[test]
fn edits_of_the_server_list_do_not_retry_a_rejected_service_account_password() {
    let files = saved("incorrect");
    let servers = [(); 3].map(|()| with_service_account(&Settings::default(), "secret"));
    let [first, second, third] = servers.each_ref();
    let failures = |proxy: &Proxy| -> usize {
        wait::until_true("the survey", PATIENCE, || proxy.get("/statusz").unwrap().1.contains("CredentialsRefused"));
        await_checks(second, 2);
        servers.iter().map(|slapd| slapd.refused_binds(&Slapd::dn("reader"))).sum()
    };
    let proxy = reading(&[first, second, third], &files).start();
    assert_eq!(failures(&proxy), 2);
    for edited in [&[first, second][..], &[first, second, third], &[third, second, first]] {
        apply(&proxy, &reading(edited, &files));
        assert_eq!(failures(&proxy), 2);
    }
}

#[test]
fn replacing_an_address_with_its_hostname_disconnects_no_client() {
    let [primary, standby] = [(); 2].map(|()| with_alice(&Settings::default()));
    let port = primary.endpoint().socket_address().port();
    let with_host = |host| {
        Configuration::default().written_upstream(&format!("name: primary, host: {host}, port: {port}")).upstream(
            "standby",
            &standby.endpoint(),
            "priority: 1",
        )
    };
    let proxy = with_host("127.0.0.1").start();
    let mut client = logged_in(&proxy);
    await_checks(&standby, 1);
    apply(&proxy, &with_host("localhost"));
    expect_to_stay(&mut client);
}

#[test]
fn health_checks_of_a_new_empty_server_cause_no_failed_bind_of_the_service_account() {
    let global = "access to * by users read by * auth";
    let mut slapd = Slapd::start(&Settings { is_empty: true, global, ..closed() });
    let (proxy, files) = (listing(&[&slapd]).start(), saved("right"));
    slapd.stop();
    apply(&proxy, &reading(&[&slapd], &files));
    wait::until_true("a failed survey", PATIENCE, || proxy.log().contains("the state of accounts cannot be read"));
    slapd.start_again();
    await_checks(&slapd, 3);
    slapd.fill();
    let service_account = slapd.add_user("reader", "right");
    let name = slapd.add_user("alice", "right");
    wait::until_true("an accepted login of the service account", PATIENCE, || {
        assert_eq!(proxy.endpoint().connect().bind(&name, "right"), SUCCESS);
        bindproxy_tests::reading::explain(&proxy, &name);
        slapd.binds(&service_account) > slapd.refused_binds(&service_account)
    });
    assert_eq!(slapd.refused_binds(&service_account), 0);
}
