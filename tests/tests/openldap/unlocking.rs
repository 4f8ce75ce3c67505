//! Lockouts and password resets that the proxy cannot understand from a single account read at a single server.

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::free_ipa::time_after;
use bindproxy_tests::front::{self, Front};
use bindproxy_tests::hold::Hold;
use bindproxy_tests::proxy::{Configuration, PATIENT};
use bindproxy_tests::request::Change;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, SUFFIX, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::test_directory::TestDirectory;
use bindproxy_tests::unlocking::{advised_command, in_shell, ldapmodify_options};
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{process, reading};

#[test]
fn the_advised_unlock_command_at_the_provider_ends_a_lockout_on_a_read_only_replica() {
    let provider = Slapd::start(&Settings { provides_sync: true, ..Settings::default() });
    let dn = provider.add_user("alice", "right");
    let replica =
        Slapd::start(&Settings { follows: Some(provider.endpoint()), refers_writes: true, ..Settings::default() });
    assert_unlock_reaches(&replica, &provider, &dn);
}

#[test]
fn the_advised_unlock_command_leaves_no_failure_on_a_replica_with_delta_syncrepl() {
    let log = Scratch::new("accesslog");
    let provider = Slapd::start(&Settings {
        provides_sync: true,
        global: "moduleload accesslog",
        after_database: format!(
            "overlay accesslog\nlogdb cn=accesslog\nlogops writes\nlogsuccess TRUE
database mdb\nsuffix cn=accesslog\nrootdn {ADMIN}\ndirectory {}\ndbnosync
overlay syncprov\nsyncprov-nopresent TRUE\nsyncprov-reloadhint TRUE",
            log.path().display()
        ),
        ..Settings::default()
    });
    let dn = provider.add_user("alice", "right");
    let url = provider.endpoint().url();
    let replica = Slapd::start(&Settings {
        is_empty: true,
        after_database: format!(
            "syncrepl rid=1 provider={url} type=refreshAndPersist retry=\"1 +\" searchbase={SUFFIX}
  bindmethod=simple binddn={ADMIN} credentials={ADMIN_PASSWORD} syncdata=accesslog logbase=cn=accesslog
  logfilter=(&(objectClass=auditWriteObject)(reqResult=0))
updateref {url}"
        ),
        ..Settings::default()
    });
    wait::until_true("the replica to follow the log", PATIENCE, || provider.logged("SRCH base=\"cn=accesslog\"") > 0);
    assert_unlock_reaches(&replica, &provider, &dn);
}

fn assert_unlock_reaches(replica: &Slapd, provider: &Slapd, dn: &str) {
    wait::until_true("the copy", PATIENCE, || login(&replica.endpoint(), dn, "right") == SUCCESS);
    replica.lock(dn);
    assert!(!provider.locked(dn));

    let proxy = Configuration::in_front_of(&replica.endpoint()).section("directory", "").start();
    let options = ldapmodify_options(&provider.endpoint(), ADMIN, ADMIN_PASSWORD);
    process::run(in_shell(&advised_command(&proxy, dn)).args(options));
    wait::until_true("the unlock", PATIENCE, || !replica.locked(dn));
    assert_eq!(replica.failures(dn), 0);
    assert_eq!(login(&proxy.endpoint(), dn, "right"), SUCCESS);
}

#[test]
fn explain_cannot_say_when_a_lockout_ends_if_the_policies_that_might_apply_have_different_durations() {
    let slapd = Slapd::start(&Settings::default());
    let brief = [
        ("objectClass", "device"),
        ("objectClass", "pwdPolicy"),
        ("pwdAttribute", "userPassword"),
        ("pwdLockout", "TRUE"),
        ("pwdMaxFailure", "3"),
        ("pwdLockoutDuration", "600"),
    ];
    front::add(&mut slapd.admin(), "cn=brief,ou=policies,dc=example,dc=org", &brief);
    let accounts = [("recent", -60), ("earlier", -3_600)]
        .map(|(uid, seconds)| slapd.add_user_with(uid, "right", &[("pwdAccountLockedTime", &time_after(seconds))]));
    let proxy = Configuration::in_front_of(&slapd.endpoint()).section("directory", "").start();
    for (dn, (words, can_log_in)) in
        accounts.iter().zip([("for an unknown time", Some(false)), ("may still be locked", None)])
    {
        let (_, explained) = reading::ask(&proxy, dn);
        assert!(explained["sentence"].as_str().unwrap().contains(words), "{explained}");
        assert_eq!(explained["canLogIn"].as_bool(), can_log_in, "{explained}");
    }
}

#[test]
fn a_password_reset_takes_effect_although_that_password_had_failed_during_a_slow_account_read() {
    let slapd = Slapd::start(&Settings::default());
    slapd.add_user("bystander", "right");
    let dn = slapd.add_user_with("alice", "former", &[("pwdChangedTime", &time_after(-3_600))]);
    let reads = Hold::released(|request| request.asks_for("pwdFailureTime"));
    let front = Front::before(slapd.endpoint(), reads.clone());
    let configuration = Configuration::in_front_of(&front.endpoint()).section("upstreamPolicy", PATIENT);
    let proxy = configuration.section("directory", "").keep_read_limit().start();
    wait::until_true("the survey", PATIENCE, || proxy.log().contains("the state of accounts can"));

    reads.begin();
    assert_eq!([(); 3].map(|()| login(&proxy.endpoint(), &dn, "next")), [INVALID_CREDENTIALS; 3]);
    reads.release();
    slapd.modify(&dn, &[(Change::Replace, "userPassword", &[b"next"])]);
    wait::until_true("a login after the reset", PATIENCE, || login(&proxy.endpoint(), &dn, "next") == SUCCESS);
    assert_eq!(slapd.refused_binds(&dn), 1);
}
