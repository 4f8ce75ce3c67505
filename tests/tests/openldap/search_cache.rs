//! The search cache. The `SRCH` lines in slapd's log show which searches were not answered from it.

use std::process::Command;
use std::time::Duration;

use bindproxy_tests::group::{GROUPS, Group, rules};
use bindproxy_tests::ldap::Connection;
use bindproxy_tests::process;
use bindproxy_tests::proxy::{self, Configuration, Proxy};
use bindproxy_tests::request::{self, Change, Scope};
use bindproxy_tests::slapd::{SUFFIX, Settings, Slapd};
use bindproxy_tests::wait::{self, Stopwatch};

use crate::transaction::Transaction;

pub(crate) const EVERYTHING: &str =
    "rules: [{name: all, base: 'dc=example,dc=org', ttlSeconds: 3600, negativeTTLSeconds: 3600}]";

pub(crate) fn caching(slapd: &Slapd, fields: &str) -> Proxy {
    Configuration::in_front_of(&slapd.endpoint()).section("searchCache", fields).start()
}

#[test]
fn no_client_gets_a_cached_answer_that_was_read_with_another_identity() {
    let access = ["to attrs=mobile by self read by * none", "to * by * read"].map(str::to_owned).to_vec();
    let slapd = Slapd::start(&Settings { access, ..Settings::default() });
    let proxy = caching(&slapd, EVERYTHING);
    let other = slapd.add_user("other", "right");
    for (number, order) in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]].iter().enumerate() {
        let user = slapd.add_user_with(&format!("owner-{number}"), "right", &[("mobile", "123")]);
        let logins = [(&*user, "right"), (&*other, "right"), ("", "")];
        let mut client = proxy.endpoint().connect();
        for who in order.repeat(2) {
            assert_eq!(client.bind(logins[who].0, logins[who].1), 0);
            assert_eq!(client.values(&user, "mobile").len(), usize::from(who == 0), "{who} of {order:?}");
        }
        assert_eq!(slapd.logged(&format!(" SRCH base=\"{user}\"")), 3);
        assert_eq!((client.bind(&user, "right"), client.bind(&user, "wrong")), (0, 49));
        assert!(client.values(&user, "mobile").is_empty());
    }
}

#[test]
fn sasl_sessions_and_users_who_must_change_their_password_are_not_served_from_the_cache() {
    let slapd = Slapd::shared();
    let (group, proxy) = (Group::add(slapd, "cache-restricted"), caching(slapd, &rules("")));
    let mut earlier = group.client(&proxy.endpoint());
    group.until_cached(&mut earlier, slapd);
    group.until_cached(&mut proxy.endpoint().connect(), slapd);

    let mut sasl = proxy.endpoint().connect();
    assert_eq!(sasl.ask(&request::bind_sasl("PLAIN", Some(b"\0cache-restricted\0right"))).code(), 0);
    assert_eq!((group.members(&mut sasl), group.members(&mut sasl), group.lookups(slapd)), (1, 1, 4));

    slapd.modify(&group.reader, &[(Change::Replace, "pwdReset", &[b"TRUE"])]);
    assert_eq!(group.client(&proxy.endpoint()).ask(&group.lookup()).code(), 50);
    assert_eq!((group.members(&mut earlier), group.lookups(slapd)), (1, 5), "the answer was in memory");
}

#[test]
fn users_who_must_change_their_password_are_still_recognized_when_the_root_dse_is_hidden() {
    for global in [
        "access to dn.base=\"\" by users read",
        "access to attrs=supportedControl by users read\naccess to * by * read",
    ] {
        let slapd = Slapd::start(&Settings { global, ..Settings::default() });
        let (group, proxy) = (Group::add(&slapd, "cache-hidden"), caching(&slapd, &rules("")));
        wait::until_true("a health check", wait::PATIENCE, || slapd.logged(" SRCH attr=supportedControl") > 0);
        group.until_cached(&mut group.client(&proxy.endpoint()), &slapd);
        slapd.modify(&group.reader, &[(Change::Replace, "pwdReset", &[b"TRUE"])]);
        let answers = group.client(&proxy.endpoint()).call(&group.lookup());
        assert_eq!(answers.last().unwrap().code(), 50, "{global}");
    }
}

#[test]
fn a_failover_keeps_cached_answers_but_not_beyond_their_ttl() {
    const TTL: Duration = Duration::from_secs(3);
    let mut first = Slapd::start(&Settings::default());
    let second = Slapd::shared();
    let [group, _] = [&first, second].map(|slapd| Group::add(slapd, "cache-failover"));
    let proxy = Configuration::default()
        .upstream("first", &first.endpoint(), "priority: 0")
        .upstream("second", &second.endpoint(), "priority: 1")
        .section("searchCache", &rules("ttlSeconds: 3"))
        .start();
    let asked = Stopwatch::start();
    assert_eq!(group.members(&mut proxy.endpoint().connect()), 1);
    let answered = Stopwatch::start();
    first.stop();
    assert_eq!(second.admin().ask(&group.joining("second")).code(), 0);
    let mut client = proxy.endpoint().connect();
    wait::until_true("the new member", wait::PATIENCE, || {
        let (age, members) = (answered.elapsed(), group.members(&mut client));
        assert!(members == 2 || age < TTL, "{members} members after {age:?}");
        members == 2
    });
    assert!(asked.has_reached(TTL), "forgotten after {:?}", asked.elapsed());
    assert_eq!((group.lookups(&first), group.lookups(second)), (1, 1));
    proxy.wait_for_metric("bindproxy_search_cache_removals_total", &[("rule", "groups"), ("reason", "expired")], 1.0);
}

/// In a transaction, slapd answers the write immediately, and carries it out at the commit.
#[test]
fn the_commit_of_a_transaction_invalidates_cached_answers() {
    let slapd = Slapd::start(&Settings::default());
    let (group, proxy) = (Group::add(&slapd, "cache-transaction"), caching(&slapd, &rules("")));
    let [writer, mut reader] = [(); 2].map(|()| group.client(&proxy.endpoint()));
    let mut transaction = Transaction::start(writer);
    transaction.write(&slapd, &group.joining("second"));
    group.until_cached(&mut reader, &slapd);
    assert_eq!(group.members(&mut reader), 1);
    transaction.end(true);
    assert_eq!(group.members(&mut reader), 2);
}

#[test]
fn a_write_under_a_sasl_security_layer_invalidates_the_cache_unless_such_clients_are_set_read_only() {
    let slapd = Slapd::shared();
    for (name, setting, members) in [("cache-sealed", "", 2), ("cache-reading", "sealedClients: OnlyRead,", 1)] {
        let (group, proxy) = (Group::add(slapd, name), caching(slapd, &format!("{setting} {}", rules(""))));
        let mut reader = proxy.endpoint().connect();
        group.until_cached(&mut reader, slapd);
        let change = format!("dn: cn={name},{GROUPS}\nchangetype: modify\nadd: memberUid\nmemberUid: second");
        let script = "echo \"$0\" | ldapmodify -H $1 -Y DIGEST-MD5 -O minssf=1 -U $2 -w right";
        process::run(Command::new("sh").args(["-c", script, &change, &proxy.endpoint().url(), name]));
        assert_eq!(group.members(&mut reader), members, "{name}");
    }
}

#[test]
fn only_searches_that_match_a_rule_are_cached_and_explain_says_which() {
    let slapd = Slapd::shared();
    let group = Group::add(slapd, "cache-rules");
    let without = Configuration::in_front_of(&slapd.endpoint());
    let fields = format!("identities: ['{}'], attributes: [cn, memberUid]", group.reader.to_uppercase());
    let proxy = without.start();
    let (mut reader, mut anonymous) = (group.client(&proxy.endpoint()), proxy.endpoint().connect());
    let cost_of_two = |client: &mut Connection| {
        let before = group.lookups(slapd);
        assert_eq!([group.members(client), group.members(client)], [1, 1]);
        group.lookups(slapd) - before
    };
    assert_eq!(cost_of_two(&mut reader), 2);
    proxy.reconfigure(&without.clone().section("searchCache", &rules(&fields)));
    assert_eq!([cost_of_two(&mut reader), cost_of_two(&mut reader), cost_of_two(&mut anonymous)], [1, 0, 2]);
    let counted =
        |result| proxy.metric("bindproxy_search_cache_lookups_total", &[("rule", "groups"), ("result", result)]);
    assert_eq!(["hit", "miss", "bypass"].map(counted), [3.0, 1.0, 0.0]);

    for (identity, base, filter, attribute, expected) in [
        (&*group.reader, GROUPS, "(cn=a)", "cn", "yes, by the rule groups"),
        ("", GROUPS, "(cn=a)", "cn", "groups: the client is not among the rule's identities"),
        (&group.reader, SUFFIX, "(cn=a)", "cn", "groups: the base is outside the rule's base"),
        (&group.reader, GROUPS, "(&(cn=a)(sn=b))", "cn", "groups: the filter has a different shape"),
        (&group.reader, GROUPS, "(cn=a)", "+", "groups: a requested attribute is not among"),
    ] {
        let arguments =
            ["explain-search", "--admin", &proxy.admin_url(), "-D", identity, "-b", base, filter, attribute];
        let said = process::run(Command::new(proxy::binary()).args(arguments));
        assert!(said.contains(expected), "{said}");
    }
    proxy.reconfigure(&without);
    assert_eq!(cost_of_two(&mut reader), 2);
}

/// If answers could be cached for the wrong search, any client could control the answers that all other clients with
/// the same identity get.
#[test]
fn two_searches_with_one_message_id_do_not_poison_the_cache() {
    let slapd = Slapd::shared();
    let proxy = caching(slapd, &rules(""));
    let other = request::message(7, &request::search(SUFFIX, Scope::Base, &request::present("dc"), &[], 0));
    for round in 0..8 {
        let group = Group::add(slapd, &format!("cache-one-id-{round}"));
        let mut both = [other.clone(), request::message(7, &group.lookup())];
        both.rotate_left(round % 2);
        let mut client = group.client(&proxy.endpoint());
        client.send(&both.concat());
        assert_eq!((0..4).filter(|_| client.frame().is_final()).count(), 2);
        assert_eq!((group.members(&mut group.client(&proxy.endpoint())), group.lookups(slapd)), (1, 2));
    }
}

#[test]
fn a_login_without_the_password_policy_control_gets_no_cached_answer_after_a_reload() {
    let slapd = Slapd::shared();
    let (group, plain) = (Group::add(slapd, "cache-unchecked"), Configuration::in_front_of(&slapd.endpoint()));
    let proxy = plain.clone().section("cache", "requestPasswordPolicy: Never").start();
    let mut earlier = group.client(&proxy.endpoint());
    slapd.modify(&group.reader, &[(Change::Replace, "pwdReset", &[b"TRUE"])]);
    let mut restricted = group.client(&proxy.endpoint());
    proxy.write(&plain.section("searchCache", &rules("")));
    proxy.reload();
    proxy.wait_for_metric("bindproxy_config_reloads_total", &[("result", "success")], 1.0);
    assert_eq!((group.members(&mut earlier), restricted.ask(&group.lookup()).code()), (1, 50));
}
